/**
 * Custody rule 19 (docs/internals/custody-model.md): the parties (people, companies and roles) that the
 * government of a jurisdiction can compel.
 */

import type { FactIndex } from '../clause.ts';
import { type Jurisdiction, jurisdictionsOverlap, parseJurisdiction } from '../jurisdictions.ts';

/**
 * Returns the parties whose jurisdiction overlaps the jurisdiction `name`, and the parties with no declared
 * jurisdiction. `world` has the facts about the system.
 *
 * A configuration file can have any text as a jurisdiction, so a declared jurisdiction can be invalid. A
 * party with an invalid jurisdiction is always returned. An invalid `name` overlaps no valid jurisdiction.
 */
export function partiesUnderJurisdiction(world: FactIndex, name: string): readonly string[] {
  const asked = parseJurisdiction(name);
  const jurisdictions = Map.groupBy(world.each('jurisdiction'), ({ party }) => party);
  const isReached = (jurisdiction: Jurisdiction | undefined) =>
    jurisdiction === undefined || (asked !== undefined && jurisdictionsOverlap(jurisdiction, asked));
  return world
    .each('party')
    .map(({ party }) => party)
    .filter(
      (party) =>
        jurisdictions.get(party)?.some(({ jurisdiction }) => isReached(parseJurisdiction(jurisdiction))) ??
        true,
    );
}

/** Returns every valid jurisdiction that is declared for any party. */
export const declaredJurisdictions = (world: FactIndex): readonly Jurisdiction[] =>
  [
    ...new Set(
      world.each('jurisdiction').flatMap(({ jurisdiction }) => parseJurisdiction(jurisdiction) ?? []),
    ),
  ].sort();
