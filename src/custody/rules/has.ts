/** Rules 7 to 12: who has a secret. */

import { CLEAR, type FactOf } from '../facts.ts';
import { ANYBODY } from '../names.ts';
import { has, inside, joined, member, type Rule, reach, reads, ruleNumbers, type World } from './clause.ts';

/** 7 has(C,X) :- keeper(P,X), P in C. Every coalition includes anybody (rule 25). */
export const keeperHasSecret: Rule = (world) =>
  world.each('keeper').map((keeper) => ({
    rule: ruleNumbers.keeperHasSecret,
    head: has(keeper.secret),
    body: keeper.party === ANYBODY ? [] : [member(keeper.party)],
    facts: [keeper],
  }));

/** 8 has(C,X) :- mem(Pr,X), inside(C,Pr). */
export const memoryRevealsSecret: Rule = (world) =>
  world.each('mem').map((mem) => ({
    rule: ruleNumbers.memoryRevealsSecret,
    head: has(mem.secret),
    body: [inside(mem.process)],
    facts: [mem],
  }));

/** 9 has(C,X) :- stored(X,Pl,clear), reads(C,Pl). */
export const clearCopyRevealsSecret: Rule = (world) =>
  stillStored(world)
    .filter(({ under }) => under === CLEAR)
    .map((stored) => ({
      rule: ruleNumbers.clearCopyRevealsSecret,
      head: has(stored.secret),
      body: [reads(stored.place)],
      facts: [stored],
    }));

/** 10 has(C,X) :- stored(X,Pl,W), reads(C,Pl), has(C,W). */
export const lockedCopyRevealsSecret: Rule = (world) =>
  stillStored(world)
    .filter(({ under }) => under !== CLEAR)
    .map((stored) => ({
      rule: ruleNumbers.lockedCopyRevealsSecret,
      head: has(stored.secret),
      body: [reads(stored.place), has(stored.under)],
      facts: [stored],
    }));

/** 11 has(C,X) :- quorum(X,k), at least k of share(P,X) with P in C. */
export const sharesRevealSecret: Rule = (world) =>
  world.each('quorum').map((quorum) => {
    const shares = world.each('share').filter(({ secret }) => secret === quorum.secret);
    return {
      rule: ruleNumbers.sharesRevealSecret,
      head: has(quorum.secret),
      body: [],
      atLeast: { k: quorum.k, of: [...new Set(shares.map(({ party }) => party))] },
      facts: [quorum, ...shares],
    };
  });

/** 12 has(C,m) :- accepts(Pr,Cr,m,wrap), answers(C,Pr), has(C,Cr), reach(C,Pr). */
export const wrappingRevealsMaterial: Rule = (world) =>
  joined(
    world.each('accepts').filter((accepts) => accepts.for === 'wrap'),
    world.answering(),
    (accepts, proc) => accepts.process === proc.process,
  ).map(([accepts, { body, facts }]) => ({
    rule: ruleNumbers.wrappingRevealsMaterial,
    head: has(accepts.key),
    body: [has(accepts.credential), reach(accepts.process), ...body],
    facts: [accepts, ...facts],
  }));

/** Returns the stored copies of secrets, except those that were destroyed or whose place has expired. */
export const stillStored = (world: World): readonly FactOf<'stored'>[] =>
  world
    .each('stored')
    .filter(
      ({ secret, place }) =>
        !world.each('destroyed').some((gone) => gone.secret === secret && gone.place === place) &&
        !world.each('place').some((known) => known.place === place && isOver(known.until, world.at)),
    );

const isOver = (until: string | undefined, now: number): boolean =>
  until !== undefined && Date.parse(until) <= now;
