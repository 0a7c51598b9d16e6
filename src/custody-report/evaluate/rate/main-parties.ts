/**
 * Defines the five groups that the custody report shows by default: the provider, governments, an attacker
 * with root, an attacker with a stolen server, and external principals.
 *
 * Every party (a person, company or role) that does not belong to the data's owner is in at least one group,
 * so the default view hides no reader. Each group is evaluated as one "actor", whose members act together.
 */

import {
  type Actor,
  actorsOf,
  declaredJurisdictions,
  governmentUnder,
  jurisdictionOfGovernment,
  UNDECLARED_JURISDICTION,
  UNKNOWN_PARTY,
} from '@lockholm/custody-rules/actors';
import type { Evaluation } from '@lockholm/custody-rules/evaluate-facts';
import { TENANT } from '@lockholm/custody-rules/facts';
import { ANYBODY, PAST_ATTACKER, XKS_PROVIDER } from '@lockholm/custody-rules/names';
import { groupOfParty, type JointGroup, jointGroups } from '../model/groups.ts';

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
