/**
 * Completes an actor's standing (level-rater.ts) with everything that its explanation needs, so that the code
 * that writes the explanation does not have to evaluate anything.
 */

import type { Actor } from '@lockholm/custody-rules/actors';
import { doubtOf } from '@lockholm/custody-rules/doubts';
import type { EvaluatedFacts } from '@lockholm/custody-rules/evaluate-facts';
import type { Step } from '@lockholm/custody-rules/explain';
import type { Rating } from '../model/report.ts';
import { pathOf, type Standing } from './level-rater.ts';
import { hasCiphertext, isThroughKeyHost, isUnseen, ratingOf, whomText } from './rating.ts';
import { findSeizable, seizedText } from './seizure.ts';

/** An actor's final answer about one subject, with the reasons for it. */
export interface Outcome extends Omit<Standing, 'evaluation' | 'seized'> {
  readonly evaluation: EvaluatedFacts;
  readonly rating: Rating;
  /** The steps by which the actor gains access. Undefined for "No" and "Not known". */
  readonly proof: Step | undefined;
  /** Why access cannot be ruled out. Undefined unless the level is "Not known". */
  readonly doubt: ReturnType<typeof doubtOf>;
  /** Whose help the actor needs, such as `you` or `2 custodians`. */
  readonly helpers: string;
  /** Whether a party of the actor stores the encrypted content of objects. */
  readonly hasCiphertext: boolean;
  /** Whether the level is "Yes, until revoked", and the actor has the pre-shared key of a key host. */
  readonly isThroughKeyHost: boolean;
  /** Whether the actor can get access alone in a way that no log records. */
  readonly isUnseen: boolean;
  /** What a government seizes, such as `the server`. Undefined if legal orders give it as much access. */
  readonly seized: string | undefined;
  /** Whether only the data's owner holds what the government seizes. */
  readonly isSeizedFromYou: boolean;
  /** Whether the actor is a government that can seize a machine that the data's owner holds. */
  readonly canSeizeYourMachine: boolean;
}

/** @param asked The actor of the question. Unlike the standing's actor, it includes the owner's people. */
export function outcomeOf(standing: Standing, asked: Actor): Outcome {
  const { level, evaluation, actor } = standing;
  return {
    ...standing,
    rating: ratingOf(standing),
    proof: level === 'no' || level === 'not-known' ? undefined : pathOf(standing)?.step,
    doubt: level === 'not-known' ? doubtOf(evaluation, actor.parties) : undefined,
    helpers: whomText(standing),
    hasCiphertext: hasCiphertext(standing),
    isThroughKeyHost: isThroughKeyHost(standing),
    isUnseen: isUnseen(standing),
    seized: standing.seized && seizedText(standing.seized),
    isSeizedFromYou: standing.seized?.every(({ isYours }) => isYours) ?? false,
    canSeizeYourMachine: findSeizable(evaluation, asked).some(
      ({ isMachine, isYours }) => isMachine && isYours,
    ),
  };
}
