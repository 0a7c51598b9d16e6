/**
 * Completes an actor's standing (level-rater.ts) with everything that its explanation needs, so that the code
 * that writes the explanation does not have to evaluate anything.
 */

import { doubtOf } from '../../../../custody/doubts.ts';
import type { EvaluatedFacts } from '../../../../custody/evaluate-facts.ts';
import type { Step } from '../../../../custody/explain.ts';
import type { Rating } from '../model/report.ts';
import type { Standing } from './level-rater.ts';
import { pathOf } from './level-rater.ts';
import { hasCiphertext, isThroughKeyHost, isUnseen, ratingOf, whomText } from './rating.ts';

/** An actor's final answer about one subject, with the reasons for it. */
export interface Outcome extends Omit<Standing, 'evaluation'> {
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
}

export function outcomeOf(standing: Standing): Outcome {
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
  };
}
