/**
 * Decisions are the questions in a migration plan that the user must accept one by one, at the prompt or with
 * `--accept ID`.
 */

import { digestOf } from './items.ts';

/** A question that only the user may answer. `--yes` does not answer it. */
export interface Decision {
  /** A digest of the question and its subject, so that an answer no longer applies if the subject changes. */
  readonly id: string;
  readonly subject: string;
  /** A description of the finding, and of the effect of accepting it. */
  readonly text: string;
  /**
   * Whether the whole run stops until the decision is accepted. Otherwise only its subject is left unchanged.
   */
  readonly isStop: boolean;
  /** If accepting deletes an identity, the ID for `--accept` that keeps the identity instead. */
  readonly keepId?: string;
}

const ID_LENGTH = 16;

/**
 * Creates a decision. Its ID is a hash of `subject`, `text` and `about`. The server stores the accepted IDs,
 * so rewording a text discards the stored answers.
 */
export const newDecision = (subject: string, text: string, about: unknown, isStop = true): Decision => ({
  id: digestOf({ subject, text, about }).slice(0, ID_LENGTH),
  subject,
  text,
  isStop,
});

/** Returns the name of the migration record that marks a decision as accepted. */
export const acceptanceOf = ({ id }: Decision): string => `accepted ${id}`;
