/**
 * The names of actors (people, companies or groups) in the custody report. A name depends on the evaluated
 * facts: a provider with a single member, for example, has the name of that member.
 */

import { type Actor, declaredJurisdictions } from '@lockholm/custody-rules/actors';
import type { EvaluatedFacts } from '@lockholm/custody-rules/evaluate-facts';
import {
  FORMER_AWS,
  FORMER_PROVIDER,
  PAST_ATTACKER,
  SLOT_HOLDERS,
  XKS_PROVIDER,
} from '@lockholm/custody-rules/names';
import { actorText, partyText, UNDECLARED_AUTHORITY } from '@lockholm/custody-rules/party-names';
import { groupOfParty, type JointGroup } from './groups.ts';

/** Returns the name of an actor within a sentence, such as `the US government`. */
export function nameOfActor(evaluation: EvaluatedFacts, actor: Actor): string {
  if (actor.id === UNDECLARED_AUTHORITY && declaredJurisdictions(evaluation.world).length > 0)
    return 'any other government';
  const [only, ...others] = actor.parties;
  return actor.kind === 'provider' && only !== undefined && others.length === 0
    ? partyText(only)
    : partyText(actor.id);
}

/**
 * Returns the name of a party within a sentence. The placeholders for the provider's people are shown as one
 * party.
 */
export const memberName = (evaluation: EvaluatedFacts, party: string): string =>
  partyText(party) !== party &&
  party !== XKS_PROVIDER &&
  party !== SLOT_HOLDERS &&
  party !== FORMER_AWS &&
  groupOfParty(evaluation, party) === 'provider'
    ? 'the provider'
    : partyText(party);

/** Returns the name of an actor in a table. A declared party also gets its role. */
export function labelOfActor(evaluation: EvaluatedFacts, actor: Actor): string {
  if (actor.kind === 'authority') return nameOfActor(evaluation, actor).replace(/^the /, '');
  if (actor.id === actor.kind && actor.kind === 'root-attacker') return 'attacker with root';
  if (actor.id === actor.kind && actor.kind === 'stolen-server') return 'stolen server';
  return actor.kind === 'provider' ? nameOfActor(evaluation, actor) : actorText(actor);
}

const jointRoles: Readonly<Record<JointGroup, string>> = {
  provider: 'and its suppliers',
  'root-attacker': 'on the running server',
  'stolen-server': 'with its disks and backups',
  'external-principals': 'other accounts and the public',
};

/** Returns the description that a table shows below the name of a default group, or '' for other actors. */
export function roleOfActor(evaluation: EvaluatedFacts, { kind, parties }: Actor): string {
  if (parties.length === 1 && parties.every((party) => evaluation.parties.kind(party) === XKS_PROVIDER))
    return kind === 'authority' ? 'can order the provider' : 'calls your XKS proxy';
  const isFormer = parties.every((party) =>
    [FORMER_AWS, FORMER_PROVIDER].includes(evaluation.parties.kind(party)),
  );
  if (kind === 'provider' && parties.length === 1) return isFormer ? 'your former provider' : 'your provider';
  if (kind === PAST_ATTACKER) return 'has an earlier seal and backup';
  if (kind !== 'authority') return jointRoles[kind as JointGroup] ?? '';
  const groups = parties.map((party) => groupOfParty(evaluation, party));
  const provider = groups.includes('provider');
  const you = groups.includes('yours');
  if (provider) return you ? 'can order you and the provider' : 'can order the provider';
  if (you) return 'can order you';
  return groups.length === 0 ? 'can order no one involved' : 'can order others';
}
