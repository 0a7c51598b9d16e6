/**
 * Defines the five groups that the custody report shows by default: the provider, governments, an attacker
 * with root (`intruder`), an attacker with a stolen server (`thief`), and external principals (`strangers`).
 *
 * Every party (a person, company or role) that does not belong to the data's owner is in at least one group,
 * so the default view hides no reader. Each group is evaluated as one "actor", whose members act together.
 */

import type { PartyGroup } from '../../../base/aws/shapes/lockholm.ts';
import {
  type Actor,
  actorsOf,
  governmentUnder,
  jurisdictionOfGovernment,
  UNDECLARED_JURISDICTION,
} from '../../../custody/actors.ts';
import type { Evaluation } from '../../../custody/evaluate-facts.ts';
import { OPERATOR, TENANT } from '../../../custody/facts.ts';
import {
  ANYBODY,
  FORMER_AWS,
  FORMER_PROVIDER,
  PAST_THIEF,
  SLOT_HOLDERS,
  XKS_PROVIDER,
} from '../../../custody/names.ts';
import { declaredJurisdictions } from '../../../custody/rules/authority.ts';
import { UNKNOWN_PARTY } from '../../../custody/rules/unknown.ts';
import { actorText, partyText, UNDECLARED_AUTHORITY } from '../text/party-names.ts';

/**
 * The groups that are one actor each, whose ID is the group's name. Governments have one actor per
 * jurisdiction.
 */
export const jointGroups = ['provider', 'intruder', 'thief', 'strangers'] as const satisfies PartyGroup[];
export type JointGroup = (typeof jointGroups)[number];

/** Matches the kinds of party that supply the operator, and so count as part of the provider. */
const SUPPLIER = /-provider$|^(?:build|tls-endpoint)$/;

export function groupOfParty(
  { parties, world }: Pick<Evaluation, 'parties' | 'world'>,
  party: string,
): PartyGroup {
  const kind = parties.kind(party);
  if (parties.owner(party) === TENANT) return 'yours';
  if (kind === 'thief-of-running-machine') return 'intruder';
  if (parties.isSupposed(party)) return 'thief';
  const runsMachine = [...world.each('root'), ...world.each('provider')].some((fact) => fact.party === party);
  return parties.owner(party) === OPERATOR || SUPPLIER.test(kind) || runsMachine ? 'provider' : 'strangers';
}

/** Returns all parties of a group as one actor, which may have no members. */
export const jointActor = (judged: Evaluation, group: JointGroup): Actor => ({
  id: group,
  kind: group,
  parties: judged.everybody.filter(
    (party) => party !== UNKNOWN_PARTY && groupOfParty(judged, party) === group,
  ),
  isOperators: false,
});

/** Returns the actors of the default view, in the order of its columns. */
export function mainParties(judged: Evaluation): readonly Actor[] {
  const laws = declaredJurisdictions(judged.world);
  const other = governmentUnder(judged, UNDECLARED_JURISDICTION);
  // With fewer than two jurisdictions, always show "any other government", because readers look for that
  // answer.
  const hasOther =
    laws.length < 2 || other.parties.some((party) => groupOfParty(judged, party) !== 'strangers');
  const isHome = ({ parties }: Actor) => parties.some((party) => judged.parties.kind(party) === TENANT);
  const governments = laws
    .map((law) => governmentUnder(judged, law))
    .sort((a, b) => Number(isHome(a)) - Number(isHome(b)));
  const present = (group: JointGroup) =>
    [jointActor(judged, group)].filter(({ parties }) => parties.length > 0);
  return [
    ...present('provider'),
    ...xksCallers(judged),
    ...governments,
    ...(hasOther ? [other] : []),
    ...present('intruder'),
    ...present('thief'),
    ...(judged.everybody.includes(PAST_THIEF) ? actorsOf(judged).filter(({ id }) => id === PAST_THIEF) : []),
    jointActor(judged, 'strangers'),
  ];
}

/**
 * Returns the callers of XKS proxies as actors of their own, unless the provider has no other member. Those
 * callers never have the key, and the joint answer for the provider would hide that.
 */
function xksCallers(judged: Evaluation): readonly Actor[] {
  const hasCaller = judged.everybody.some((party) => judged.parties.kind(party) === XKS_PROVIDER);
  return hasCaller && jointActor(judged, 'provider').parties.length > 1
    ? actorsOf(judged).filter(({ kind }) => kind === XKS_PROVIDER)
    : [];
}

/** Returns the corresponding actor in another evaluation, such as the one after a simulated change. */
export function sameActorIn(judged: Evaluation, actor: Actor): Actor {
  const law = jurisdictionOfGovernment(actor.id);
  if (law !== undefined) return governmentUnder(judged, law);
  const group = jointGroups.find((each) => each === actor.kind);
  if (group !== undefined) return jointActor(judged, group);
  // An account that lost its last access path is no longer a party, and has only public access.
  const parties = judged.everybody.filter((party) => party === ANYBODY || party === 'any account');
  return actorsOf(judged).find(({ id }) => id === actor.id) ?? { ...actor, parties };
}

export function groupOfActor(judged: Evaluation, { id, kind, parties: [first] }: Actor): PartyGroup {
  if (kind === 'authority') return 'government';
  const group = jointGroups.find((each) => each === kind);
  return group ?? (first === undefined || id === ANYBODY ? 'strangers' : groupOfParty(judged, first));
}

export const isProviderOrGovernment = (judged: Evaluation, actor: Actor): boolean =>
  ['provider', 'government'].includes(groupOfActor(judged, actor));

/** Returns the name of an actor within a sentence, such as `the US government`. */
export function nameOfActor(judged: Evaluation, actor: Actor): string {
  if (actor.id === UNDECLARED_AUTHORITY && declaredJurisdictions(judged.world).length > 0)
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
export const memberName = (judged: Evaluation, party: string): string =>
  partyText(party) !== party &&
  party !== XKS_PROVIDER &&
  party !== SLOT_HOLDERS &&
  party !== FORMER_AWS &&
  groupOfParty(judged, party) === 'provider'
    ? 'the provider'
    : partyText(party);

/** Returns the name of an actor in a table. A declared party also gets its role. */
export function labelOfActor(judged: Evaluation, actor: Actor): string {
  if (actor.kind === 'authority') return nameOfActor(judged, actor).replace(/^the /, '');
  if (actor.id === actor.kind && actor.kind === 'intruder') return 'attacker with root';
  if (actor.id === actor.kind && actor.kind === 'thief') return 'stolen server';
  return actor.kind === 'provider' ? nameOfActor(judged, actor) : actorText(actor);
}

const jointRoles: Readonly<Record<JointGroup, string>> = {
  provider: 'and its suppliers',
  intruder: 'on the running server',
  thief: 'with its disks and backups',
  strangers: 'other accounts and the public',
};

/** Returns the description that a table shows below the name of a default group, or '' for other actors. */
export function roleOfActor(judged: Evaluation, { kind, parties }: Actor): string {
  if (parties.length === 1 && parties.every((party) => judged.parties.kind(party) === XKS_PROVIDER))
    return kind === 'authority' ? 'can order the provider' : 'calls your XKS proxy';
  const isFormer = parties.every((party) =>
    [FORMER_AWS, FORMER_PROVIDER].includes(judged.parties.kind(party)),
  );
  if (kind === 'provider' && parties.length === 1) return isFormer ? 'your former provider' : 'your provider';
  if (kind === PAST_THIEF) return 'has an earlier seal and backup';
  if (kind !== 'authority') return jointRoles[kind as JointGroup] ?? '';
  const groups = parties.map((party) => groupOfParty(judged, party));
  const provider = groups.includes('provider');
  const you = groups.includes('yours');
  if (provider) return you ? 'can order you and the provider' : 'can order the provider';
  if (you) return 'can order you';
  return groups.length === 0 ? 'can order no one involved' : 'can order others';
}
