/**
 * Detects a restore that would lose the record of a theft (platform/auth/theft.ts). The restored state has
 * the stolen credentials, and without the record nothing would keep its accounts from being resumed.
 *
 * The rows that are read here are not authenticated. That is safe, because a forged record can only force the
 * accounts to be secured.
 */

import { databasePath } from '../../../base/files/data-files.ts';
import { getTheft, isTheftRow, type Theft } from '../../platform/auth/theft.ts';
import { decodeRow } from '../../platform/database/row-content.ts';
import { RowError } from '../../platform/database/rows-contract.ts';
import { openUnverifiedRows } from '../../platform/database/sqlite/inspect.ts';
import { BackupError } from '../errors.ts';
import { openArchive, readRecords } from '../repository/archive.ts';
import { type RecoveryPoint, rowOfRecord } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { planRestore } from './plan.ts';

/**
 * Returns whether a theft was reported that the state in `folder` has no record of. The evidence is either
 * `isTheftKnown`, or the newest recovery point if the restore went back to the time `at`.
 */
export async function predatesTheft(
  repository: Repository,
  folder: string,
  { at, isTheftKnown = false }: { readonly at?: number | undefined; readonly isTheftKnown?: boolean },
): Promise<boolean> {
  if (at === undefined && !isTheftKnown) return false;
  using rows = openUnverifiedRows(databasePath(folder));
  const restored = await getTheft(rows);
  if (isTheftKnown && restored === undefined) return true;
  const newest = at === undefined ? undefined : await findNewestTheft(repository);
  return newest !== undefined && newest.reported !== restored?.reported;
}

/**
 * Returns the last record of a theft that can be read on the way to the newest recovery point. Files that are
 * damaged, or encrypted for another seal, end the search, because they must not prevent a rollback.
 */
async function findNewestTheft(repository: Repository): Promise<Theft | undefined> {
  let theft: Theft | undefined;
  try {
    const { snapshot, changes } = await planRestore(repository);
    for (const { name } of [snapshot, ...changes]) {
      const archive = await openArchive<RecoveryPoint>(repository, name);
      for await (const [head, body] of readRecords(repository, archive)) {
        const row = head[0] === 'row' ? rowOfRecord(head, body) : undefined;
        if (row && isTheftRow(row) && !row.isDamaged) theft = decodeRow<Theft>(row).value;
      }
    }
  } catch (error) {
    if (!(error instanceof BackupError || error instanceof RowError)) throw error;
  }
  return theft;
}
