/**
 * The custody rules about uncertainty and destruction: key material that an unknown party may have, material
 * that no longer exists, and access that cannot be ruled out. A party is a person, company or role, and
 * `world` has the facts about the system. The rule numbers are those in docs/internals/custody-model.md.
 */

import { type FactIndex, has, member, type Rule, ruleNumbers } from '../clause.ts';
import type { FactOf } from '../facts.ts';
import { ANYBODY } from '../names.ts';

/** The party that may hold material of unknown origin. */
export const UNKNOWN_PARTY = 'somebody unknown';

/**
 * Rule 20: whether the material has been outside the server, and the operator has not declared who has the
 * only outside copy.
 */
export const hasUnknownOrigin = (world: FactIndex, material: string): boolean =>
  world.each('came').some((came) => came.material === material && came.from === 'outside') &&
  !world.each('sole').some((sole) => sole.material === material);

/** Rule 21: whether the material is gone, because neither a known nor an unknown party can obtain it. */
export const isDestroyedEverywhere = (world: FactIndex, material: string, anybodyHas: boolean): boolean =>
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

/**
 * Rule 26: returns the first `unproven` fact about any of these parties. Such a fact means that their access
 * cannot be ruled out, so the answer about their use of the key is at best `not known`.
 */
export const doubtAbout = (world: FactIndex, parties: readonly string[]): FactOf<'unproven'> | undefined =>
  world.each('unproven').find(({ party }) => party === ANYBODY || parties.includes(party));
