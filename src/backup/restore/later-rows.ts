/** Reads how a row changed after the recovery point that is being restored. */

import type { Row, RowRef } from '@lockholm/platform/database/contract';
import { BackupError } from '../errors.ts';
import { openArchive, readRecords } from '../repository/archive.ts';
import { type RecoveryPoint, rowOfRecord } from '../repository/recovery-point.ts';
import { pointName, type Repository, snapshotName } from '../repository/repository.ts';

/**
 * Yields the states of a row in the recovery points after `point`, oldest first, and undefined where the row
 * was deleted or rolled back. The states are not authenticated. A point that is damaged, or encrypted for
 * another seal, is skipped.
 */
export async function* readLaterStates(
  repository: Repository,
  point: RecoveryPoint,
  ref: RowRef,
): AsyncGenerator<Row | undefined> {
  for (let number = point.number + 1; (await repository.size(pointName(number))) !== undefined; number++)
    try {
      yield* readStates(repository, pointName(number), ref);
    } catch (error) {
      if (!(error instanceof BackupError && ['damaged', 'seal'].includes(error.code))) throw error;
    }
}

async function* readStates(
  repository: Repository,
  name: string,
  ref: RowRef,
): AsyncGenerator<Row | undefined> {
  const point = await openArchive<RecoveryPoint>(repository, name);
  const { hasChanges } = point.summary;
  const archive = hasChanges ? point : await openArchive(repository, snapshotName(point.summary));
  let isAbsent = !hasChanges;
  for await (const [head, body] of readRecords(repository, archive)) {
    if (head[0] !== 'row' || head[1] !== ref.table || head[2] !== ref.id) continue;
    const row = rowOfRecord(head, body);
    isAbsent = false;
    if (!row.isDamaged) yield row.version === 0 ? undefined : row;
  }
  if (isAbsent) yield undefined;
}
