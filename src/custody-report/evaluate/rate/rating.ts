/**
 * Builds the short form of a custody answer for a table cell: the level in words, such as "Yes, until
 * revoked", and a second line that says how, such as "can use the key". The input is a `Standing` from
 * level-rater.ts: the evaluated access of one actor (a person, company or group).
 */

import type { Ability } from '@lockholm/base/aws/shapes/lockholm';
import { type Actor, actorsOf } from '@lockholm/custody-rules/actors';
import type { Way } from '@lockholm/custody-rules/answers';
import { canObtain } from '@lockholm/custody-rules/evaluate-facts';
import type { Step } from '@lockholm/custody-rules/explain';
import { compareLevels, isSafe, isYes, levelText } from '@lockholm/custody-rules/levels';
import { limitOf } from '@lockholm/custody-rules/limits';
import {
  isApprovable,
  KEY_HOST_KEY,
  OBJECT_BUCKET,
  TLS_ENDPOINT,
  UNENCRYPTED,
} from '@lockholm/custody-rules/names';
import { capitalize, joinWords, namesOf, partyText } from '@lockholm/custody-rules/party-names';
import { type Question, questions } from '@lockholm/custody-rules/questions';
import { labelOfActor, memberName, roleOfActor } from '../model/actor-names.ts';
import { groupOfActor, UNEXPECTED_SUPPLIERS } from '../model/groups.ts';
import type { RatedParty, Rating } from '../model/report.ts';
import { type LevelRater, pathOf, type Standing } from './level-rater.ts';
import { mainParties } from './main-parties.ts';
import { seizedText } from './seizure.ts';

export const ratingOf = (standing: Standing): Rating => ({
  level: standing.level,
  answer: levelText(standing.level, whomText(standing)),
  how: howText(standing),
  ...(isSafe(standing.level) && { limit: limitOf(groupOfActor(standing.evaluation, standing.actor)) }),
});

/**
 * Returns the rating for one question. If only the owner could help the actor to the key material, the report's
 * tables say "No" (`Rating.obtain`), and so does this answer. That is the usual case for on-premises HSMs,
 * whose encrypted backup is on the server.
 */
export function ratingFor(standing: Standing, question: Question | undefined): Rating {
  const rating = ratingOf(standing);
  const needsYou = standing.level === 'only-through' && !standing.through && abilityOf(standing) === 'no';
  return question === 'M' && needsYou ? { ...rating, answer: 'No, only through you' } : rating;
}

/** Returns an actor's rating, and separately whether it can obtain the key (M) and use the key (U). */
export function rateActor(levelRater: LevelRater, actor: Actor): Rating {
  const standing = levelRater.place(actor);
  // A doubt about the answer may be a copy of the key, which also allows its use.
  const abilityTo = (question: 'M' | 'U') =>
    standing.level === 'not-known' ? 'not-known' : abilityOf(levelRater.place(actor, question));
  const use = seesResponses(standing) ? 'not-known' : abilityTo('U');
  const by = suppliersBehind(standing);
  return { ...ratingOf(standing), obtain: abilityTo('M'), use, ...(by !== '' && { by }) };
}

/**
 * Names the companies that cause a "Yes" for the provider as a group, if they neither run the server nor host
 * it. A reader would not expect them behind that name. Returns '' otherwise.
 */
function suppliersBehind(standing: Standing): string {
  const { level, actor, evaluation } = standing;
  if (actor.kind !== 'provider' || actor.parties.length < 2 || !isYes(level)) return '';
  const membersOf = (step: Step): readonly string[] => [...step.members, ...step.because.flatMap(membersOf)];
  const proof = pathOf(standing)?.step;
  const members = [...new Set(proof ? membersOf(proof) : [])];
  const isUnexpected = (party: string) => UNEXPECTED_SUPPLIERS.includes(evaluation.parties.kind(party));
  return members.every(isUnexpected) ? joinWords(members.map(partyText)) : '';
}

/** Whether the actor reads only the API's traffic, in which responses may reveal credentials. */
const seesResponses = ({ level, by, evaluation, actor }: Standing): boolean =>
  isYes(level) &&
  by === 'P' &&
  actor.parties.some((party) => [TLS_ENDPOINT, 'network'].includes(evaluation.parties.kind(party)));

function abilityOf(standing: Standing): Ability {
  if (isYes(standing.level)) return 'yes';
  if (standing.level === 'not-known') return 'not-known';
  return whomText(standing) === 'you' ? 'no' : 'with-help';
}

export const rateParty = (levelRater: LevelRater, actor: Actor, isMain: boolean): RatedParty => ({
  actor: actor.id,
  name: capitalize(labelOfActor(levelRater.evaluation, actor)),
  role: isMain ? roleOfActor(levelRater.evaluation, actor) : '',
  group: groupOfActor(levelRater.evaluation, actor),
  isMain,
  ...rateActor(levelRater, actor),
});

/**
 * Returns the answers for the groups that are shown by default, in their fixed order, and then for all other
 * actors, with the most access first.
 */
export function rateEverybody(levelRater: LevelRater): readonly RatedParty[] {
  const main = mainParties(levelRater.evaluation);
  const others = actorsOf(levelRater.evaluation).filter(({ id }) => !main.some((actor) => actor.id === id));
  return [
    ...main.map((actor) => rateParty(levelRater, actor, true)),
    ...others
      .map((actor) => rateParty(levelRater, actor, false))
      .sort((a, b) => compareLevels(a.level, b.level)),
  ];
}

function howText(standing: Standing): string {
  const { level, through, by, evaluation, actor, ways } = standing;
  if (through !== undefined)
    return through === 'order' ? 'needs a legal order to you' : `when you ${through}`;
  if (level === 'not-known') return 'treat it as "Yes"';
  if (level === 'only-through')
    return ways.some(({ brings }) => brings === 'locked copy')
      ? 'has only an encrypted copy of the key'
      : 'cannot do it alone';
  if (level === 'no') {
    if (actor.kind === 'authority') return 'can order no one who can read it';
    return hasCiphertext(standing) ? 'has only encrypted data' : 'has no access to the key';
  }
  if (standing.seized) return `can seize ${seizedText(standing.seized)}`;
  if (evaluation.materials.includes(UNENCRYPTED)) return 'needs no key';
  const how = { M: 'can obtain the key', U: 'can use the key', P: 'sees the data in transit' }[by];
  if (isThroughKeyHost(standing)) return `${how}, and keeps what it has read or decrypted`;
  return by === 'M' && isUnseen(standing) ? `${how} undetected` : how;
}

/** Whether the level is "Yes, until revoked", and the actor has the pre-shared key of a key host. */
export const isThroughKeyHost = ({ level, evaluation, actor }: Standing): boolean =>
  level === 'until-revoked' && canObtain(evaluation, actor.parties, KEY_HOST_KEY);

/** Whether the actor can get access alone in a way that no log records. */
export const isUnseen = ({ cells }: Standing): boolean =>
  questions
    .flatMap((question) => [cells[question], cells[question].fromNextStart])
    .some((verdict) => verdict?.answer === 'alone' && verdict.seenBy === 'nobody');

/** Whether a party of the actor stores the encrypted content of objects. */
export const hasCiphertext = ({ evaluation, actor }: Standing): boolean =>
  evaluation.world
    .each('reader')
    .some(({ party, place }) => place === OBJECT_BUCKET && actor.parties.includes(party));

/** A longer list of helpers would not fit into a cell. */
const MAX_WHOM_LENGTH = 48;

/**
 * Returns whose help the actor needs, to follow "Only through". It is `you` only if every means of access
 * needs the owner.
 */
export function whomText(standing: Standing): string {
  const { level, through, ways, evaluation, actor, isAlsoThroughYou } = standing;
  if (level !== 'only-through' || through !== undefined) return 'you';
  const isYours = groupOfActor(evaluation, actor) === 'yours';
  // The letter T marks a helper who is the data's owner (the tenant).
  const others = ways.filter(({ needs }) => isYours || needs.every(({ letter }) => letter !== 'T'));
  if (others.length === 0) return 'you';
  const sets = others.map((way) => new Set(helpersOf(standing, way)));
  const smallest = sets.filter(
    (set) => !sets.some((other) => other.size < set.size && other.isSubsetOf(set)),
  );
  const choices = new Set(smallest.map((set) => joinWords([...set].sort())));
  const named = joinWords([...choices], 'or');
  const you = isAlsoThroughYou || others.length < ways.length ? ' or you' : '';
  return `${named.length > MAX_WHOM_LENGTH ? 'others' : named}${you}`;
}

function helpersOf({ evaluation, actor }: Standing, { needs }: Way): readonly string[] {
  const signers = evaluation.world
    .each('share')
    .flatMap(({ party, secret }) => (isApprovable(secret) ? party : []));
  const count = needs.reduce((sum, need) => sum + need.count, 0);
  if (needs.every(({ of }) => of.every((party) => signers.includes(party))))
    return [count === 1 ? 'a custodian' : `${count} custodians`];
  // For an external actor, name the provider as a whole. For one of the provider's own people, name the
  // colleague.
  const isOutside = groupOfActor(evaluation, actor) !== 'provider';
  return needs.map(({ count: some, of }) => {
    const names = new Set(of.map((party) => (isOutside ? memberName(evaluation, party) : partyText(party))));
    return names.size > 1 ? `${some} of ${namesOf([...names])}` : [...names].join();
  });
}
