/** Reads the rows of captures from a repository, without restoring the database. */

import { decodeRow } from '@lockholm/platform/database/row-content';
import { openArchive, readStoredRecords } from '../repository/archive.ts';
import { rowOfRecord } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { type Capture, captureTable } from '../volumes/capture.ts';
import type { RestorePlan } from './plan.ts';

/** Returns the captures that the plan's recovery point names. This needs no key, and verifies no MAC. */
export async function readPlannedCaptures(
  repository: Repository,
  { snapshot, changes }: RestorePlan,
): Promise<readonly Capture[]> {
  const captures = new Map<string, Capture>();
  for (const { name } of [snapshot, ...changes])
    for await (const [head, body] of readStoredRecords(repository, await openArchive(repository, name))) {
      if (head[0] !== 'row' || head[1] !== captureTable.name) continue;
      const row = rowOfRecord(head, body);
      if (row.version === 0) captures.delete(row.id);
      else captures.set(row.id, decodeRow<Capture>(row).value);
    }
  return [...captures.values()];
}
