/**
 * Detects a restore that would lose the record of a theft (platform/auth/theft.ts). The restored state has
 * the stolen credentials, and without the record nothing would keep its accounts from being resumed.
 *
 * The rows that are read here are not authenticated. That is safe, because a forged record can only force the
 * accounts to be secured.
 */

import { databasePath } from '@lockholm/base/files/data-files';
import { getTheft, isTheftRow, type Theft } from '@lockholm/platform/auth/theft';
import { decodeRow } from '@lockholm/platform/database/row-content';
import { RowError, type Rows } from '@lockholm/platform/database/rows-contract';
import { openUnverifiedRows } from '@lockholm/platform/database/sqlite/inspect';
import { BackupError } from '../errors.ts';
import { openArchive, readStoredRecords } from '../repository/archive.ts';
import { type RecoveryPoint, rowOfRecord } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { planRestore } from './plan.ts';

/**
 * Returns whether a theft was reported that the database in `folder` has no record of. The evidence is either
 * `knownTheft`, or the newest recovery point if the database goes back to the time `at`.
 */
export async function predatesTheft(
  repository: Repository,
  folder: string,
  { at, knownTheft }: { readonly at?: number | undefined; readonly knownTheft?: number | undefined },
): Promise<boolean> {
  const newest = at === undefined ? undefined : await findNewestTheft(repository);
  if (newest === undefined && knownTheft === undefined) return false;
  using rows = openUnverifiedRows(databasePath(folder), true);
  return await lacksTheft(rows, newest, knownTheft);
}

/**
 * Returns whether `rows` lack the record `newest`, or any record of a theft that was reported at or after the
 * time `knownTheft`. A damaged record counts as missing.
 */
export async function lacksTheft(
  rows: Pick<Rows, 'get'>,
  newest: Theft | undefined,
  knownTheft?: number,
): Promise<boolean> {
  const restored = await getTheft(rows).catch((error: unknown) => {
    if (!(error instanceof RowError)) throw error;
  });
  const reported = restored?.reported ?? -Infinity;
  return (newest !== undefined && newest.reported !== reported) || (knownTheft ?? -Infinity) > reported;
}

/**
 * Returns the last record of a theft that can be read on the way to the newest recovery point. In a folder,
 * that row is not encrypted. Files that are damaged, or in a bucket encrypted for another seal, end the
 * search, because they must not prevent a rollback.
 */
export async function findNewestTheft(repository: Repository): Promise<Theft | undefined> {
  let theft: Theft | undefined;
  try {
    const { snapshot, changes } = await planRestore(repository);
    for (const { name } of [snapshot, ...changes]) {
      const archive = await openArchive<RecoveryPoint>(repository, name);
      for await (const [head, body] of readStoredRecords(repository, archive)) {
        const row = head[0] === 'row' ? rowOfRecord(head, body) : undefined;
        if (row && isTheftRow(row) && !row.isDamaged) theft = decodeRow<Theft>(row).value;
      }
    }
  } catch (error) {
    if (!(error instanceof BackupError || error instanceof RowError)) throw error;
  }
  return theft;
}
