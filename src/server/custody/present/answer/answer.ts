/**
 * Assembles the answer to one custody question, such as "can the provider read this bucket?". The answer has
 * a level ("Yes, permanently" to "No"), how the access works, who would notice it, and one next step. Its
 * input is a `Standing`, the result of the custody rules for the actor, which is the person, company or group
 * that the question is about (../rate/level-rater.ts).
 */

import type { Step } from '../../../../base/aws/shapes/lockholm.ts';
import { type Actor, governmentUnder, UNDECLARED_JURISDICTION } from '../../../../custody/actors.ts';
import { toIsoTime } from '../../../../custody/basis.ts';
import { doubtOf } from '../../../../custody/doubts.ts';
import { TENANT } from '../../../../custody/facts.ts';
import { isSafe, isYes } from '../../../../custody/levels.ts';
import { VOLUME_HOST } from '../../../../custody/names.ts';
import { capitalize } from '../../../../custody/party-names.ts';
import type { AccessPath } from '../../collect/access.ts';
import type { AccessPeriod } from '../../collect/state.ts';
import type { Advice } from '../../evaluate/advise/advice.ts';
import type { Rating } from '../../evaluate/model/report.ts';
import { pathOf, type Standing } from '../../evaluate/rate/level-rater.ts';
import { groupOfActor, nameOfActor } from '../../evaluate/rate/main-parties.ts';
import { isThroughKeyHost, ratingOf } from '../../evaluate/rate/rating.ts';
import { pathSteps } from '../words/proof-steps.ts';
import { type Notice, noticeOf, pathSentence } from './sentences.ts';

const NO_CHANGE = 'No change would improve this answer while the data is in use.';

export interface Answer extends Rating, Notice {
  readonly because: string;
  /**
   * The next step as a sentence or, if there is no step, the reason for that. Empty for most answers of "No".
   */
  readonly next: string;
  /** The answer after the next step. Absent if no step was found that improves the answer. */
  readonly after?: Rating;
  /** The commands and manual actions that make up the next step. */
  readonly steps: readonly string[];
  /** The steps by which the actor gains access. Empty for "No" and "Not known". */
  readonly proof: readonly Step[];
}

/** Builds the answer. `calls` are the sequences of API calls by which principals can reach the data. */
export function answerOf(standing: Standing, calls: readonly AccessPath[], advice?: Advice): Answer {
  const path = ['no', 'not-known'].includes(standing.level) ? undefined : pathOf(standing);
  return {
    ...ratingOf(standing),
    because: pathSentence(standing, calls),
    ...noticeOf(standing, calls),
    next: advice ? `${capitalize(advice.change)}.` : (withoutAdvice(standing) ?? NO_CHANGE),
    ...(advice && { after: advice.after }),
    steps: advice?.steps ?? [],
    proof: path ? pathSteps(path.step, calls) : [],
  };
}

/**
 * Returns the text that replaces the next step if no advice was found, or undefined if no specific text
 * applies.
 */
export function withoutAdvice(standing: Standing): string | undefined {
  const { level, through, evaluation, actor } = standing;
  if (groupOfActor(evaluation, actor) === 'yours') return 'They act for you, so your own policies decide.';
  if (level === 'no')
    return actor.kind === 'authority'
      ? 'It could still order an undeclared administrator or a client in its jurisdiction, or ask another government to order you.'
      : '';
  if (evaluation.world.each('disclosed').some(({ party }) => actor.parties.includes(party)))
    return 'A disclosure cannot be undone.';
  const isYou = (party: string) => evaluation.parties.kind(party) === TENANT;
  if (through === 'order' && governmentUnder(evaluation, UNDECLARED_JURISDICTION).parties.some(isYou))
    return 'Your own jurisdiction is not declared, so every jurisdiction is assumed to apply. Declare it with lockholm custody declare --jurisdiction COUNTRY.';
  const isServed = evaluation.world.each('mem').some(({ process }) => process === VOLUME_HOST);
  if (isServed && isYes(level))
    return 'Only encryption inside the guest operating system would improve this. The report cannot detect such encryption.';
  if (
    isThroughKeyHost(standing) &&
    ['root-attacker', 'stolen-server'].includes(groupOfActor(evaluation, actor))
  )
    return 'If that happens, revoke the server’s access on the key host with lockholm machine revoke-access.';
  const doubt = level === 'not-known' ? doubtOf(evaluation, actor.parties) : undefined;
  return doubt?.settle;
}

/**
 * Returns a note on when the actor could last read the server's memory, if it ever could and its answer is
 * now "No" or "Only through".
 */
export function inUseNotes(
  actor: Actor,
  { level, evaluation }: Standing,
  periods: readonly AccessPeriod[],
): readonly string[] {
  const last = periods.findLast(({ partiesWithAccess }) =>
    partiesWithAccess.some((party) => actor.parties.includes(party)),
  );
  if (last === undefined || !isSafe(level)) return [];
  const until = last.to === undefined ? 'now' : toIsoTime(last.to);
  return [
    `Until ${until}, ${nameOfActor(evaluation, actor)} could see any data that was in use on the server.`,
  ];
}
