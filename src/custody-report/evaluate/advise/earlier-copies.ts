/** The steps that erase what the server still has of objects under their earlier keys. */

import { bucketName } from '@lockholm/custody-rules/names';
import type { FoundSubject } from '../../collect/subjects.ts';
import type { Audience } from '../simulate/encryption-option-text.ts';

export const ERASE_COMMAND = 'lockholm admin storage erase';

export const ERASURE_PAUSES_WRITES =
  'The writes of all accounts wait while the server erases what its database has of deleted and replaced objects.';

/** Returns the step that erases the database rows of deleted and replaced objects. */
export function eraseRows({ isOperator, needsOperator }: Audience): string {
  if (isOperator) return ERASE_COMMAND;
  return `${needsOperator ? 'Ask the operator to run' : 'On the server'}: ${ERASE_COMMAND}`;
}

/**
 * Returns the steps that must precede the erasure. Re-encryption leaves no version under the old key, but the
 * source of a copied object may still be under that key. A bucket that is the subject needs no such step: the
 * advice moves it anyway, if it still has objects under the old key.
 */
export const moveSources = ({ name, earlier = [] }: FoundSubject): readonly string[] => [
  ...new Set(
    earlier.flatMap(({ servedBy }) =>
      servedBy && bucketName(servedBy.id) !== name
        ? `Move all of s3://${servedBy.id} off the earlier key with lockholm key rekey, or delete what is under it.`
        : [],
    ),
  ),
];
