/**
 * Custody rule 19 (docs/internals/custody-model.md): the parties (people, companies and roles) that the
 * government of a jurisdiction (`law`) can compel.
 */
import { jurisdictionsOverlap, type Law, parseJurisdiction } from '../jurisdictions.ts';
import type { FactIndex } from './clause.ts';

/**
 * Returns the parties whose jurisdiction overlaps the jurisdiction `name`, and the parties with no declared
 * jurisdiction. `world` has the facts about the system.
 *
 * A configuration file can have any text as a jurisdiction, so a declared jurisdiction can be invalid. A
 * party with an invalid jurisdiction is always returned. An invalid `name` overlaps no valid jurisdiction.
 */
export function partiesUnderJurisdiction(world: FactIndex, name: string): readonly string[] {
  const asked = parseJurisdiction(name);
  const laws = Map.groupBy(world.each('law'), ({ party }) => party);
  const isReached = (law: Law | undefined) =>
    law === undefined || (asked !== undefined && jurisdictionsOverlap(law, asked));
  return world
    .each('party')
    .map(({ party }) => party)
    .filter((party) => laws.get(party)?.some(({ law }) => isReached(parseJurisdiction(law))) ?? true);
}

/** Returns every valid jurisdiction that is declared for any party. */
export const declaredJurisdictions = (world: FactIndex): readonly Law[] =>
  [...new Set(world.each('law').flatMap(({ law }) => parseJurisdiction(law) ?? []))].sort();
