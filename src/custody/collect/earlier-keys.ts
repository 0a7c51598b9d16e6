/** Decides which of the keys that objects were under before still count: rule 24. */

import type { StoredBucket } from '../../services/s3/index.ts';
import { recorded, withBasis } from '../basis.ts';
import { type Fact, factsOfKind } from '../facts.ts';
import { backupExists } from './backups.ts';
import type { Question } from './collector.ts';
import type { AccessPeriod } from './exposures.ts';
import type { KeyHistory } from './key-history.ts';
import { OBJECT_KEY } from './names.ts';
import type { KnownBackup } from './sources.ts';

/** Times are milliseconds since the epoch. */
export interface EarlierMaterial {
  /** Undefined if the history is not known. */
  readonly under: { readonly key: KeyHistory; readonly material: string } | undefined;
  /** Undefined while the database may have a row under it. */
  readonly lastStored: number | undefined;
  /** Whether an object still has the object key of that time. */
  readonly isRewrapped: boolean;
  /** The bucket that may still serve the content under it, as an older version or as the source of a copy. */
  readonly servedBy?: StoredBucket | undefined;
}

/** A bucket that the content has been in. Its readers count even after the last row there is erased. */
export interface EarlierBucket {
  /** Undefined if the history was too long, or if its key is hidden from the tenant who asks. */
  readonly name: string | undefined;
  /** Milliseconds since the epoch, or 0 if the bucket has been deleted. */
  readonly created: number;
  /** False if it has been deleted, or is hidden from the tenant who asks. */
  readonly isVisible: boolean;
}

/** Returns the backups that may have objects under the material. */
export const backupsWith = (
  { lastStored = Infinity }: EarlierMaterial,
  backups: readonly KnownBackup[],
): readonly KnownBackup[] => backups.filter((backup) => backupExists(backup) && backup.created <= lastStored);

/** Whether the database or a backup may have objects under the material. */
export const hasCopy = (earlier: EarlierMaterial, backups: readonly KnownBackup[]): boolean =>
  earlier.lastStored === undefined || backupsWith(earlier, backups).length > 0;

/** Adds to a question each earlier material of which a copy may exist. */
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
 * Returns who may have an object key. A rewrap keeps that key, so every party counts that could read the old row. If
 * the earlier material is unknown, so does every party that can read a copy now.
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
      ...periods.flatMap(({ partiesWithAccess }) => partiesWithAccess),
      ...readers.map(({ party }) => party),
    ];
  });
  return [...new Set(parties)].flatMap((party) =>
    withBasis(recorded('store'), { fact: 'ever', material: OBJECT_KEY, party }),
  );
}
