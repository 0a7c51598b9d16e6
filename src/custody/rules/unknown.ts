/** Rules 20 and 21: material that somebody unknown may hold, and material that nobody holds. */

import type { FactOf } from '../facts.ts';
import { ANYBODY } from '../names.ts';
import { has, member, type Rule, ruleNumbers, type World } from './clause.ts';

/** The party that may hold material of unknown origin. */
export const UNKNOWN_PARTY = 'somebody unknown';

/** 20 unknown(m) :- came(m,outside), no sole(_,m). */
export const hasUnknownOrigin = (world: World, material: string): boolean =>
  world.each('came').some((came) => came.material === material && came.from === 'outside') &&
  !world.each('sole').some((sole) => sole.material === material);

/** 21 gone(m) :- no coalition has(m), not unknown(m). */
export const isDestroyedEverywhere = (world: World, material: string, anybodyHas: boolean): boolean =>
  !anybodyHas && !hasUnknownOrigin(world, material);

/** Material of unknown origin is assumed to be held by an unknown party, which needs no help. */
export const unknownPartyHasMaterial: Rule = (world) =>
  world
    .each('came')
    .filter(({ material }) => hasUnknownOrigin(world, material))
    .map((came) => ({
      rule: ruleNumbers.hasUnknownOrigin,
      head: has(came.material),
      body: [member(UNKNOWN_PARTY)],
      facts: [came],
    }));

/** 26 unproven(P) makes U at best `not known` for every coalition with P. Returns the first such fact. */
export const doubtAbout = (world: World, parties: readonly string[]): FactOf<'unproven'> | undefined =>
  world.each('unproven').find(({ party }) => party === ANYBODY || parties.includes(party));
