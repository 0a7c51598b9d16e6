/**
 * Defines the five groups that the custody report shows by default: the provider, governments, an attacker
 * with root, an attacker with a stolen server, and external principals.
 *
 * Every party (a person, company or role) that does not belong to the data's owner is in at least one group,
 * so the default view hides no reader. Each group is evaluated as one "actor", whose members act together.
 */

import type { PartyGroup } from '../../../../base/aws/shapes/lockholm.ts';
import {
  type Actor,
  actorsOf,
  governmentUnder,
  jurisdictionOfGovernment,
  UNDECLARED_JURISDICTION,
} from '../../../../custody/actors.ts';
import type { Evaluation } from '../../../../custody/evaluate-facts.ts';
import { OPERATOR, TENANT } from '../../../../custody/facts.ts';
import {
  ANYBODY,
  FORMER_AWS,
  FORMER_PROVIDER,
  PAST_ATTACKER,
  SLOT_HOLDERS,
  XKS_PROVIDER,
} from '../../../../custody/names.ts';
import { actorText, partyText, UNDECLARED_AUTHORITY } from '../../../../custody/party-names.ts';
import { declaredJurisdictions } from '../../../../custody/rules/authority.ts';
import { UNKNOWN_PARTY } from '../../../../custody/rules/unknown.ts';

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

/** Returns all parties of a group as one actor, which may have no members. */
export const jointActor = (evaluation: Evaluation, group: JointGroup): Actor => ({
  id: group,
  kind: group,
  parties: evaluation.everybody.filter(
    (party) => party !== UNKNOWN_PARTY && groupOfParty(evaluation, party) === group,
  ),
  isOperators: false,
});

/** Returns the actors of the default view, in the order of its columns. */
export function mainParties(evaluation: Evaluation): readonly Actor[] {
  const jurisdictions = declaredJurisdictions(evaluation.world);
  const other = governmentUnder(evaluation, UNDECLARED_JURISDICTION);
  // With fewer than two jurisdictions, always show "any other government", because readers look for that
  // answer.
  const hasOther =
    jurisdictions.length < 2 ||
    other.parties.some((party) => groupOfParty(evaluation, party) !== 'external-principals');
  const isHome = ({ parties }: Actor) => parties.some((party) => evaluation.parties.kind(party) === TENANT);
  const governments = jurisdictions
    .map((jurisdiction) => governmentUnder(evaluation, jurisdiction))
    .sort((a, b) => Number(isHome(a)) - Number(isHome(b)));
  const present = (group: JointGroup) =>
    [jointActor(evaluation, group)].filter(({ parties }) => parties.length > 0);
  return [
    ...present('provider'),
    ...xksCallers(evaluation),
    ...governments,
    ...(hasOther ? [other] : []),
    ...present('root-attacker'),
    ...present('stolen-server'),
    ...(evaluation.everybody.includes(PAST_ATTACKER)
      ? actorsOf(evaluation).filter(({ id }) => id === PAST_ATTACKER)
      : []),
    jointActor(evaluation, 'external-principals'),
  ];
}

/**
 * Returns the callers of XKS proxies as actors of their own, unless the provider has no other member. Those
 * callers never have the key, and the joint answer for the provider would hide that.
 */
function xksCallers(evaluation: Evaluation): readonly Actor[] {
  const hasCaller = evaluation.everybody.some((party) => evaluation.parties.kind(party) === XKS_PROVIDER);
  return hasCaller && jointActor(evaluation, 'provider').parties.length > 1
    ? actorsOf(evaluation).filter(({ kind }) => kind === XKS_PROVIDER)
    : [];
}

/** Returns the corresponding actor in another evaluation, such as the one after a simulated change. */
export function sameActorIn(evaluation: Evaluation, actor: Actor): Actor {
  const jurisdiction = jurisdictionOfGovernment(actor.id);
  if (jurisdiction !== undefined) return governmentUnder(evaluation, jurisdiction);
  const group = jointGroups.find((each) => each === actor.kind);
  if (group !== undefined) return jointActor(evaluation, group);
  // An account that lost its last access path is no longer a party, and has only public access.
  const parties = evaluation.everybody.filter((party) => party === ANYBODY || party === 'any account');
  return actorsOf(evaluation).find(({ id }) => id === actor.id) ?? { ...actor, parties };
}

export function groupOfActor(evaluation: Evaluation, { id, kind, parties: [first] }: Actor): PartyGroup {
  if (kind === 'authority') return 'government';
  const group = jointGroups.find((each) => each === kind);
  return (
    group ?? (first === undefined || id === ANYBODY ? 'external-principals' : groupOfParty(evaluation, first))
  );
}

export const isProviderOrGovernment = (evaluation: Evaluation, actor: Actor): boolean =>
  ['provider', 'government'].includes(groupOfActor(evaluation, actor));

/** Returns the name of an actor within a sentence, such as `the US government`. */
export function nameOfActor(evaluation: Evaluation, actor: Actor): string {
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
export const memberName = (evaluation: Evaluation, party: string): string =>
  partyText(party) !== party &&
  party !== XKS_PROVIDER &&
  party !== SLOT_HOLDERS &&
  party !== FORMER_AWS &&
  groupOfParty(evaluation, party) === 'provider'
    ? 'the provider'
    : partyText(party);

/** Returns the name of an actor in a table. A declared party also gets its role. */
export function labelOfActor(evaluation: Evaluation, actor: Actor): string {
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
export function roleOfActor(evaluation: Evaluation, { kind, parties }: Actor): string {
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
