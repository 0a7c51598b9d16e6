/**
 * Decides which former keys of an object still count in the custody report (rule 24 in
 * docs/internals/custody-model.md). After an object is re-encrypted or copied, the database or a backup may
 * still have the version under the old key.
 */

import { recorded, withBasis } from '../../../../custody/basis.ts';
import { type Fact, factsOfKind } from '../../../../custody/facts.ts';
import { OBJECT_KEY } from '../../../../custody/names.ts';
import type { AccessPeriod } from './exposures.ts';
import type { EarlierMaterial, Question } from './question.ts';
import type { KnownBackup } from '../../sources/sources.ts';
import { backupExists } from '../copies/backups.ts';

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

/**
 * Returns an `ever` fact (a record of past access) for each person or company that may have kept an object's
 * data key. Rewrapping the object under another KMS key does not change its data key, so every party that
 * could read the object's old database row counts. If the earlier material is unknown, every party that can
 * read a copy now counts too.
 */
export function objectKeyFacts(
  { earlier = [] }: Question,
  {
    backups,
    accessPeriods,
  }: { readonly backups: readonly KnownBackup[]; readonly accessPeriods: readonly AccessPeriod[] },
  facts: readonly Fact[],
): readonly Fact[] {
  const parties = earlier.flatMap((each) => {
    const isOpen = each.under === undefined && hasCopy(each, backups);
    if (!isOpen && !each.isRewrapped) return [];
    const periods = accessPeriods.filter(
      ({ from }, index) => isOpen || index === 0 || from <= (each.lastStored ?? Infinity),
    );
    const readers = [
      ...periods.flatMap(({ people }) => people.each('reader')),
      ...(isOpen ? factsOfKind(facts, 'reader') : []),
    ];
    return [
      ...periods.flatMap(({ partiesWithAccess, server }) => [...partiesWithAccess, ...server.disks]),
      ...readers.map(({ party }) => party),
    ];
  });
  return [...new Set(parties)].flatMap((party) =>
    withBasis(recorded('store'), { fact: 'ever', material: OBJECT_KEY, party }),
  );
}
