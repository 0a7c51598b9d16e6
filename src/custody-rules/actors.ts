/**
 * Lists the actors of the custody report. A party is one person, company or role. An actor is a party, or a
 * group of parties acting together, whose access the report evaluates. The actors are each party alone, all
 * of the operator's people together, and the government of each jurisdiction.
 */

import type { Evaluation } from './evaluate-facts.ts';
import { OPERATOR, partyKinds } from './facts.ts';
import { declaredJurisdictions, partiesUnderJurisdiction } from './rules/authority.ts';
import { UNKNOWN_PARTY } from './rules/unknown.ts';

export { declaredJurisdictions, UNKNOWN_PARTY };

export interface Actor {
  /** The name used in commands, such as `root`, `operator-as-one` or `authority:de`. */
  readonly id: string;
  readonly kind: string;
  readonly parties: readonly string[];
  /**
   * Whether all of the actor's parties belong to the operator. Such an actor can get help from the operator's
   * root user and service account.
   */
  readonly isOperators: boolean;
}

/** The placeholder jurisdiction of parties that have no declared jurisdiction. */
export const UNDECLARED_JURISDICTION = 'undeclared jurisdiction';

const AUTHORITY = 'authority:';

/**
 * Returns the government of a jurisdiction, as an actor that consists of all parties that it can
 * compel. Those may include the data's owner, but not the hypothetical attackers.
 */
export const governmentUnder = ({ world, parties }: Evaluation, jurisdiction: string): Actor => ({
  id: AUTHORITY + jurisdiction,
  kind: 'authority',
  parties: partiesUnderJurisdiction(world, jurisdiction).filter((party) => !parties.isSupposed(party)),
  isOperators: false,
});

/** Returns the jurisdiction in a government's actor ID, or undefined for any other ID. */
export const jurisdictionOfGovernment = (id: string): string | undefined =>
  id.startsWith(AUTHORITY) ? id.slice(AUTHORITY.length) : undefined;

/**
 * Returns the operator as a whole, then each party, then the governments. Actors without parties are omitted.
 */
export function actorsOf(evaluation: Evaluation): readonly Actor[] {
  const { world, parties, everybody } = evaluation;
  const named = everybody.filter((party) => party !== UNKNOWN_PARTY);
  const operators = named.filter((party) => parties.owner(party) === OPERATOR);
  const order: readonly string[] = partyKinds;
  const rank = (kind: string) => (order.includes(kind) ? order.indexOf(kind) : order.length);
  const single = named
    .map(
      (party): Actor => ({
        id: party,
        kind: parties.kind(party),
        parties: [party],
        isOperators: parties.owner(party) === OPERATOR,
      }),
    )
    .sort((a, b) => rank(a.kind) - rank(b.kind));
  return [
    { id: 'operator-as-one', kind: 'operator-as-one', parties: operators, isOperators: true },
    ...single,
    ...[...declaredJurisdictions(world), UNDECLARED_JURISDICTION].map((jurisdiction) =>
      governmentUnder(evaluation, jurisdiction),
    ),
  ].filter((actor) => actor.parties.length > 0);
}
