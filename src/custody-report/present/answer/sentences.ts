/**
 * Builds the two sentences that follow the level of a custody answer: how the actor (the person, company or
 * group in question) gets to the data, and whether the owner would notice. The level is the answer itself,
 * from "Yes, permanently" to "No". The input is an `Outcome`, which has the actor's level and the reasons
 * for it.
 */

import type { Actor } from '@lockholm/custody-rules/actors';
import { ruleNumbers as rules } from '@lockholm/custody-rules/clause';
import type { EvaluatedFacts } from '@lockholm/custody-rules/evaluate-facts';
import type { Step } from '@lockholm/custody-rules/explain';
import { type FactOf, factsOfKind, OPERATOR } from '@lockholm/custody-rules/facts';
import { isYes, levelOf } from '@lockholm/custody-rules/levels';
import {
  ANYBODY,
  HIDDEN_ACCOUNT,
  issuerOfParty,
  presentPartyName,
  SEAL,
} from '@lockholm/custody-rules/names';
import { capitalize, namesOf, partyText, UNDECLARED_AUTHORITY } from '@lockholm/custody-rules/party-names';
import { canHaveJurisdiction } from '@lockholm/custody-rules/placeholders';
import { isAssumedSeal, SEIZING_PARTY } from '@lockholm/custody-rules/server-vocabulary';
import {
  type AccessPath,
  groupOfActor,
  groupOfParty,
  memberName,
  nameOfActor,
  type Outcome,
} from '../../evaluate/results.ts';
import { ASSUMES } from '../report/text.ts';
import {
  allSteps,
  decidingStep,
  deviceBackupIn,
  factOf,
  isInYourHsms,
  isUseThroughServer,
  ownCall,
  pathPhrase,
  placeText,
} from './path-phrase.ts';

/** The most people or companies that a sentence lists by name. */
const MAX_NAMES = 1;

/**
 * The names of actors in a sentence that denies access. "Anybody cannot" would be ungrammatical, and "nobody
 * can" would be false, because the answer is not about the provider or the accounts that a policy names.
 */
const deniedNames: ReadonlyMap<string, string> = new Map([
  [ANYBODY, 'The public'],
  ['any account', 'An account that no policy names'],
]);

/**
 * Returns the sentence that gives the reason for an answer. `calls` are the access paths through policies and
 * grants.
 */
export function pathSentence(outcome: Outcome, calls: readonly AccessPath[]): string {
  const { level, through, evaluation, actor, cells, proof } = outcome;
  const name = capitalize(nameOfActor(evaluation, actor));
  const denied = deniedNames.get(actor.id) ?? name;
  if (level === 'no') return reasonForNo(outcome, denied);
  if (level === 'not-known') return reasonForDoubt(outcome, calls);
  // `through` is set if access needs the owner: a legal order served on the owner, or the owner's
  // reconnecting or reimporting the key.
  if (through === 'order')
    return `${name} would have to serve an order on you. It can order no one else who can read the data.`;
  if (proof === undefined || (through !== undefined && !isYes(levelOf(cells))))
    return `${denied} cannot read it now, but that may change when you ${through ?? 'reconnect'} the key.`;
  const agent = agentText(outcome, proof);
  const can = `${agent} ${pathPhrase(evaluation, proof, calls)}`;
  const canUseIt = `${agent} ${pathPhrase(evaluation, proof, calls, 'it')}`;
  if (through !== undefined) return `Once you ${through} the key, ${canUseIt}.`;
  if (level === 'only-through') {
    const place = outcome.ways.find(({ brings }) => brings === 'locked copy')?.place;
    return place === undefined
      ? `${capitalize(can)}, but not without ${outcome.helpers}.`
      : `${name} can get an encrypted copy of the key from ${placeText(place)}, but cannot decrypt it alone.`;
  }
  const backup = actor.kind === 'provider' ? deviceBackupIn(evaluation, proof) : undefined;
  if (backup && evaluation.parties.owner(backup.holder) === OPERATOR)
    return `${capitalize(can)}, and counts as the provider’s staff.`;
  return level === 'until-revoked' && isUseThroughServer(evaluation, proof, calls) && isInYourHsms(evaluation)
    ? `The key stays in your HSMs, but ${canUseIt}, until you disconnect them.`
    : `${capitalize(can)}.`;
}

/** Returns the start of the sentence, such as `the provider can` or `the US government can order Acme to`. */
function agentText({ evaluation, actor, seized }: Outcome, proof: Step): string {
  const members = allSteps(proof)
    .flatMap((step) => step.members)
    .filter((party) => party !== SEIZING_PARTY && actor.parties.includes(party));
  const name = nameOfActor(evaluation, actor);
  if (seized) {
    const orders = members.length > 0 ? ` and order ${memberText(evaluation, members)} to help` : '';
    return `${name} can seize ${seized}${orders}. It can then`;
  }
  if (members.length === 0) return `${actor.kind === 'external-principals' ? ANYBODY : name} can`;
  const moved = members.flatMap((party) => presentPartyName(party) ?? []);
  if (actor.kind === 'authority' && moved.length > 0) {
    const others = members.filter((party) => presentPartyName(party) === undefined);
    const orders = others.length > 0 ? `, and can order ${memberText(evaluation, others)} to help` : '';
    return `${name} once had jurisdiction over ${memberText(evaluation, moved)}${orders}. With the secrets of that time, it can`;
  }
  if (actor.kind === 'authority')
    return `${name} can order ${memberText(evaluation, members)}${assumedJurisdictionText(evaluation, actor, members)} to`;
  return `${['provider', 'external-principals', 'stolen-server'].includes(actor.kind) ? memberText(evaluation, members) : name} can`;
}

/**
 * Returns a remark if the government can order these members only because their jurisdiction is not declared.
 */
function assumedJurisdictionText(
  { world }: EvaluatedFacts,
  government: Actor,
  members: readonly string[],
): string {
  const hasJurisdiction = (member: string) =>
    world.each('jurisdiction').some(({ party }) => party === member);
  return government.id === UNDECLARED_AUTHORITY || members.filter(canHaveJurisdiction).every(hasJurisdiction)
    ? ''
    : ' (jurisdiction not declared)';
}

const memberText = (evaluation: EvaluatedFacts, members: readonly string[]): string =>
  namesOf([...new Set(members.map((party) => memberName(evaluation, party)))], MAX_NAMES);

function reasonForNo(outcome: Outcome, name: string): string {
  const { evaluation, actor } = outcome;
  const suppliers = actor.parties.filter((party) => groupOfParty(evaluation, party) === 'provider');
  if (actor.kind === 'authority')
    return outcome.hasCiphertext
      ? `${name} can order ${memberText(evaluation, suppliers)}, but gets only encrypted data.`
      : `${name} can order no one who has the key or can use it.`;
  if (outcome.hasCiphertext) return `${name} has only encrypted data, and never gets the key.`;
  const needsBackup = actor.kind === 'attacker-with-backup' || actor.kind === 'backup-provider';
  if (needsBackup && !evaluation.world.each('place').some(({ kind }) => kind === 'backup'))
    return 'No backup is on record. Backups that were made by other means are not tracked.';
  return `${name} can neither obtain the key nor use it.`;
}

function reasonForDoubt({ evaluation, actor, doubt }: Outcome, calls: readonly AccessPath[]): string {
  // A tenant cannot see to which account the users and roles in its policies belong.
  const hidden = calls.find(({ origin }) => origin === HIDDEN_ACCOUNT)?.steps[0]?.from;
  if (hidden !== undefined && actor.kind === 'other-account' && actor.id !== ANYBODY)
    return `Your policies grant access to ${hidden}. Only the operator’s report can say whether that includes ${partyText(actor.id)}.`;
  const { party = ANYBODY, because = 'may have the key' } = doubt ?? {};
  const name = nameOfActor(evaluation, actor);
  if (party === ANYBODY || party === SEIZING_PARTY) return `${capitalize(name)} ${because}.`;
  const moved = presentPartyName(party);
  if (actor.kind === 'authority' && moved !== undefined)
    return `${capitalize(name)} once had jurisdiction over ${partyText(moved)}, who ${because}.`;
  const member = memberText(evaluation, [party]);
  return actor.kind === 'authority'
    ? `${capitalize(name)} can order ${member}, who ${because}.`
    : `${capitalize(member)} ${because}.`;
}

/**
 * Returns the caveat of a "Yes" that needs the seal, if the present seal needs shares. The server cannot see
 * whether an earlier seal opens without them, or what a declared holder of the seal has.
 */
export function sealCaveats({ level, proof, evaluation }: Outcome): readonly string[] {
  const facts = proof && isYes(level) ? allSteps(proof).flatMap((step) => step.facts) : [];
  if (facts.some(isAssumedSeal))
    return [`${ASSUMES} an earlier seal, such as one in the recovery folder, opens without shares.`];
  const holder = factsOfKind(facts, 'holder').find(
    ({ secret, basis }) => secret === SEAL && basis.basis === 'declared',
  );
  const isOnMachine = (fact: FactOf<'stored'>) => fact.secret === SEAL && !isAssumedSeal(fact);
  return holder && !evaluation.world.each('stored').some(isOnMachine)
    ? [`${ASSUMES} ${partyText(holder.party)} has enough shares, or an earlier seal that opens without them.`]
    : [];
}

/** Whether the owner would notice an access. */
export interface Notice {
  /** Empty if there is nothing to notice. */
  readonly noticed: string;
  /** Whether only the server's own log would show the access. */
  readonly isOnlyInLog?: boolean;
}

const noticeOfSeizure = ({ isSeizedFromYou }: Outcome): Notice => ({
  noticed: isSeizedFromYou
    ? 'You would notice the seizure.'
    : 'It would be seized from someone else, so you may not notice.',
});

/**
 * Returns whether and how the owner would notice. The sentence is empty if the actor cannot read the data
 * without the owner, or is one of the owner's own parties.
 */
export function noticeOf(outcome: Outcome, calls: readonly AccessPath[]): Notice {
  const { level, evaluation, actor, cells, by, from } = outcome;
  if (groupOfActor(evaluation, actor) === 'yours') return { noticed: '' };
  const { seenBy } = (from === 'nextStart' && cells[by].fromNextStart) || cells[by];
  if (level === 'only-through')
    return {
      noticed:
        seenBy === 'nobody' && outcome.helpers !== 'you' ? 'If they helped, you would not notice.' : '',
    };
  const proof = isYes(level) ? outcome.proof : undefined;
  if (proof === undefined) return { noticed: '' };
  const step = decidingStep(proof);
  if (step.rule === rules.orderDisclosedContent) return { noticed: 'You have had notice of that order.' };
  const disclosed = evaluation.world.each('disclosed').find(({ party }) => actor.parties.includes(party));
  if (disclosed)
    return {
      noticed: `${disclosed.party} has already had content that was disclosed under order ${disclosed.order}.`,
    };
  if (outcome.seized) return noticeOfSeizure(outcome);
  // Use of a key host counts as unnoticed, because its logs are read only once an intrusion is suspected.
  if (outcome.isThroughKeyHost && outcome.isUnseen) return { noticed: 'You would not notice.' };
  // A log shows the credential that was used, and not who used it.
  const isBorrowed = step.because[0] && factOf(step.because[0], 'holder') === undefined;
  if (step.rule === rules.credentialAllowsUse && isBorrowed)
    return { noticed: 'You could not distinguish their requests from your own.' };
  if (outcome.isUnseen) return { noticed: 'You would not notice.' };
  // HSMs log hourly counts, so only the server's log has each call.
  if (seenBy !== 'the tenant independently')
    return { noticed: 'Only the server’s own audit log would show it.', isOnlyInLog: true };
  return { noticed: logEntryText(ownCall(step, calls)) };
}

/** Says what the owner's audit log shows. `call` is the actor's own access through the API, if it has any. */
function logEntryText(call: AccessPath | undefined): string {
  if (call === undefined) return 'Your audit log would show that the key was used.';
  return issuerOfParty(call.origin)
    ? 'Your audit log would show it as a sign-in by one of your users.'
    : 'Your audit log would show it.';
}
