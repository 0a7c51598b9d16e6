/**
 * Classifies the parties of a custody report (people, companies and roles) by owner and role. It also finds
 * parties that are interchangeable because the same facts hold for them, which keeps the evaluation small.
 */

import type { FactIndex } from './clause.ts';
import { type Fact, type FactOf, isAttacker, OPERATOR, TENANT, vocabulary } from './facts.ts';
import { isApprovable } from './names.ts';
import { UNKNOWN_PARTY } from './rules/unknown.ts';

/**
 * The letters that stand for parties in a verdict, the short answer in a cell of the report's table. They are
 * part of the JSON report.
 *
 * - O: the operator's root or service account
 * - K: a holder of the seal
 * - H: the provider of the host
 * - X: another named party
 * - T: the tenant
 * - ?: an unknown party
 */
export type Letter = 'O' | 'K' | 'H' | 'X' | 'T' | '?';

/** Looks up the kind, the owner and the verdict letter of a party. */
export class Parties {
  readonly #world: FactIndex;
  readonly #facts: ReadonlyMap<string, FactOf<'party'>>;

  constructor(world: FactIndex) {
    this.#world = world;
    this.#facts = new Map(world.each('party').map((fact) => [fact.party, fact]));
  }

  kind = (party: string): string => this.#facts.get(party)?.kind ?? 'party';
  owner = (party: string): string => this.#facts.get(party)?.owner ?? '';

  letter(party: string): Letter {
    if (party === UNKNOWN_PARTY) return '?';
    if (this.owner(party) === TENANT) return 'T';
    const is = (kind: string) => this.kind(party) === kind;
    if (is('root') || is('service-account')) return this.owner(party) === OPERATOR ? 'O' : 'X';
    // Staff has credentials, but not the seal. Most staff can act as the server's user.
    if (is('staff')) return this.#world.each('account').some((fact) => fact.party === party) ? 'O' : 'X';
    const keeps = [
      ...this.#world.each('holder'),
      ...this.#world.each('share').filter(({ secret }) => !isApprovable(secret)),
    ];
    if (is('seal-holder') || (this.owner(party) === OPERATOR && keeps.some((fact) => fact.party === party)))
      return 'K';
    return is('host-provider') ? 'H' : 'X';
  }

  /**
   * Whether the party is hypothetical, as the attackers are. A verdict names such parties as
   * helpers only if there are no others.
   */
  isSupposed = (party: string): boolean => isAttacker(this.kind(party));
}

/**
 * Returns each party's signature: an encoding of its current facts (such as "is root on that host") without
 * its name. Past access (`ever`) is left out. Parties with equal signatures are interchangeable.
 */
export function signatures(facts: readonly Fact[], parties: readonly string[]): ReadonlyMap<string, string> {
  const factsByParty = new Map<string, Set<string>>(parties.map((party) => [party, new Set()]));
  for (const fact of facts) {
    if (fact.fact === 'ever') continue;
    if ('party' in fact) factsByParty.get(fact.party)?.add(phrase({ ...fact, party: '' }));
  }
  return new Map([...factsByParty].map(([party, phrases]) => [party, JSON.stringify([...phrases].sort())]));
}

function phrase(fact: Fact): string {
  const values: Readonly<Record<string, unknown>> = { ...fact };
  return JSON.stringify([
    fact.fact,
    ...Object.keys(vocabulary[fact.fact]).map((field) => values[field] ?? null),
  ]);
}
