/**
 * Records the runs of `lockholm admin storage erase`, which removes deleted rows from the database's files.
 * The custody report uses these records to determine until when an object's version under an earlier key
 * could have been copied into a backup.
 */

import { hash } from 'node:crypto';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { settingTable } from '@lockholm/platform/database/table';
import {
  bucketTable,
  type EarlierKey,
  getBucket,
  materialOf,
  readTallies,
  UNKNOWN_MATERIAL,
} from '@lockholm/s3';

/** One run. Times are milliseconds since the epoch. */
export interface Erasure {
  readonly began: number;
  readonly ended: number;
  /** A digest for each pair of a bucket and a key material under which an object version still existed. */
  readonly inUse: readonly string[];
  /** Set if the content of a bucket was not known, so that any material may have been in use. */
  readonly isInUseUnknown?: boolean;
}

const erasureTable = settingTable.as<{ readonly runs: readonly Erasure[] }>();
const ROW = 'object-erasures';
/**
 * The number of runs to keep. Dropping an old run is safe: the report then uses a later run, and so counts
 * more backups as having the old data.
 */
const MAX_RUNS = 8;

/** Returns a short digest. A collision is safe, because it only makes an earlier key count for longer. */
const digestOf = (bucket: string, material: string): string =>
  hash('sha256', `${bucket} ${material}`, 'base64').slice(0, 8);

/** Returns the latest runs, oldest first. */
export const listErasures = async (rows: Rows): Promise<readonly Erasure[]> =>
  (await rows.get(erasureTable, ROW))?.value.runs ?? [];

/** Finds the materials that are in use, erases all deleted rows, and records both. */
export async function eraseAndRecord(
  rows: Rows,
  erase: () => Promise<unknown>,
  now: () => number,
): Promise<void> {
  const began = now();
  const inUse = new Set<string>();
  let isInUseUnknown = false;
  for await (const { id, value: bucket } of scanAllPastDamage(rows, bucketTable, '')) {
    isInUseUnknown ||= bucket === undefined;
    if (bucket === undefined) continue;
    const tallies = await rows.tallies(id);
    const versions = tallies && readTallies(tallies)?.versions;
    // A bucket that has just been deleted has neither tallies (the database's running counts of its objects)
    // nor versions.
    isInUseUnknown ||= versions === undefined && (await getBucket(rows, id)) !== undefined;
    for (const { wrap } of versions ?? []) inUse.add(digestOf(id, materialOf(wrap, bucket.account)));
  }
  await erase();
  const run = { began, ended: now(), inUse: [...inUse], ...(isInUseUnknown && { isInUseUnknown }) };
  await retryConflicts(async () => {
    const stored = await rows.get(erasureTable, ROW);
    const runs = [...(stored?.value.runs ?? []), run].slice(-MAX_RUNS);
    await rows.commit(erasureTable.upsert(ROW, stored, { runs }));
  });
}

/**
 * Returns the last time at which a backup could have copied an object's database row under its earlier key.
 * Returns undefined if such a row may still be on disk.
 */
export function lastStored(
  { bucket, material, time, remains }: EarlierKey,
  runs: readonly Erasure[],
): number | undefined {
  const later = runs.filter(({ began }) => began > time);
  // `remains` is set if the old version may still exist, as the source of a copy does.
  if (!remains) return later[0]?.ended;
  if (material === UNKNOWN_MATERIAL) return undefined;
  return later.find((run) => !run.isInUseUnknown && !run.inUse.includes(digestOf(bucket, material)))?.ended;
}
