/**
 * The custody rules that derive which secrets a coalition (a group of people, companies or roles) can obtain.
 * A rule turns facts about the system (`world`) into clauses, each of which concludes its `head` from the
 * premises in its `body`. The rule numbers are those in docs/internals/custody-model.md.
 */

import { has, inside, joined, member, type Rule, reach, reads, ruleNumbers, stillStored } from '../clause.ts';
import { CLEAR } from '../facts.ts';
import { ANYBODY } from '../names.ts';

/**
 * Rule 7: a coalition has a secret if one of its members holds it. Every coalition includes `ANYBODY` (rule
 * 25).
 */
export const holderHasSecret: Rule = (world) =>
  world.each('holder').map((holder) => ({
    rule: ruleNumbers.holderHasSecret,
    head: has(holder.secret),
    body: holder.party === ANYBODY ? [] : [member(holder.party)],
    facts: [holder],
  }));

/** Rule 8: a coalition that can read a process's memory has the secrets in it. */
export const memoryRevealsSecret: Rule = (world) =>
  world.each('mem').map((mem) => ({
    rule: ruleNumbers.memoryRevealsSecret,
    head: has(mem.secret),
    body: [inside(mem.process)],
    facts: [mem],
  }));

/** Rule 9: a coalition that can read a storage place has the secrets that are stored there in plaintext. */
export const clearCopyRevealsSecret: Rule = (world) =>
  stillStored(world)
    .filter(({ under }) => under === CLEAR)
    .map((stored) => ({
      rule: ruleNumbers.clearCopyRevealsSecret,
      head: has(stored.secret),
      body: [reads(stored.place)],
      facts: [stored],
    }));

/**
 * Rule 10: a coalition has a stored secret if it can read the place and has the secret that encrypts the
 * stored copy.
 */
export const lockedCopyRevealsSecret: Rule = (world) =>
  stillStored(world)
    .filter(({ under }) => under !== CLEAR)
    .map((stored) => ({
      rule: ruleNumbers.lockedCopyRevealsSecret,
      head: has(stored.secret),
      body: [reads(stored.place), has(stored.under)],
      facts: [stored],
    }));

/** Rule 11: a coalition has a secret if at least `k` of its members hold a share. */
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

/**
 * Rule 12: a coalition has key material if it can connect to a process that exports the material, and has the
 * credential for that. The process must be running, or the coalition must be able to unlock it.
 */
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
