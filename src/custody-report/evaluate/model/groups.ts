/**
 * Assigns each party (a person, company or role) and each actor (one or more parties that act together) to a
 * group of the custody report, such as the provider.
 */

import type { PartyGroup } from '@lockholm/base/aws/shapes/lockholm/custody';
import type { Actor } from '@lockholm/custody-rules/actors';
import type { EvaluatedFacts, Evaluation } from '@lockholm/custody-rules/evaluate-facts';
import { OPERATOR, TENANT } from '@lockholm/custody-rules/facts';
import { ANYBODY, IDENTITY_PROVIDER, TLS_ENDPOINT } from '@lockholm/custody-rules/names';

/**
 * The groups that are one actor each, whose ID is the group's name. Governments have one actor per
 * jurisdiction.
 */
export const jointGroups = [
  'provider',
  'root-attacker',
  'stolen-server',
  'external-principals',
] as const satisfies PartyGroup[];

export type JointGroup = (typeof jointGroups)[number];

/** Matches the kinds of party that supply the operator, and so count as part of the provider. */
const SUPPLIER = /-provider$|^(?:build|tls-endpoint)$/;

/** The kinds of supplier that a reader may not expect behind the name "The provider". */
export const UNEXPECTED_SUPPLIERS: readonly string[] = [IDENTITY_PROVIDER, TLS_ENDPOINT, 'seal-holder'];

export function groupOfParty(
  { parties, world }: Pick<Evaluation, 'parties' | 'world'>,
  party: string,
): PartyGroup {
  const kind = parties.kind(party);
  if (parties.owner(party) === TENANT) return 'yours';
  if (kind === 'attacker-on-running-machine') return 'root-attacker';
  if (parties.isSupposed(party)) return 'stolen-server';
  const runsMachine = [...world.each('root'), ...world.each('provider')].some((fact) => fact.party === party);
  return parties.owner(party) === OPERATOR || SUPPLIER.test(kind) || runsMachine
    ? 'provider'
    : 'external-principals';
}

export function groupOfActor(evaluation: EvaluatedFacts, { id, kind, parties: [first] }: Actor): PartyGroup {
  if (kind === 'authority') return 'government';
  const group = jointGroups.find((each) => each === kind);
  return (
    group ?? (first === undefined || id === ANYBODY ? 'external-principals' : groupOfParty(evaluation, first))
  );
}

export const isProviderOrGovernment = (evaluation: EvaluatedFacts, actor: Actor): boolean =>
  ['provider', 'government'].includes(groupOfActor(evaluation, actor));
