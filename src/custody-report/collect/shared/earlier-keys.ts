/**
 * Decides which former keys of an object still count in the custody report (rule 24 in
 * docs/internals/custody-model.md). After an object is re-encrypted or copied, the database or a backup may
 * still have the version under the old key.
 */

import type { KnownBackup } from '../../sources/index.ts';
import { backupExists } from '../../sources/index.ts';
import type { EarlierMaterial, Question } from './question.ts';

/** Returns the backups that may have objects under the material. */
export const backupsWith = (
  { lastStored = Infinity }: EarlierMaterial,
  backups: readonly KnownBackup[],
): readonly KnownBackup[] => backups.filter((backup) => backupExists(backup) && backup.created <= lastStored);

/** Whether the database or a backup may have objects under the material. */
export const hasCopy = (earlier: EarlierMaterial, backups: readonly KnownBackup[]): boolean =>
  earlier.lastStored === undefined || backupsWith(earlier, backups).length > 0;

/**
 * Adds the earlier key materials to a question (the description of the data being evaluated), if a copy of
 * the data under them may still exist.
 */
export function withEarlierMaterials(question: Question, backups: readonly KnownBackup[]): Question {
  const { earlier = [], keys, materials = [] } = question;
  const counted = earlier.flatMap((each) => (hasCopy(each, backups) && each.under) || []);
  if (counted.length === 0) return question;
  return {
    ...question,
    keys: [
      ...new Map([...counted.map(({ key }) => key), ...keys].map((key) => [key.nameInFacts, key])).values(),
    ],
    materials: [...new Set([...materials, ...counted.map(({ material }) => material)])],
  };
}
