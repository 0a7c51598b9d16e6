/**
 * Finds the newest saved settings (settings/saved.ts) for a rollback. Declared facts describe the present:
 * if someone got a copy of the backup after the restored time, the custody report must still count that copy.
 */

import type { Row } from '@lockholm/platform/database/contract';
import { SAVED_SETTINGS_ROW, savedSettingsTable } from '@lockholm/settings/saved-row';
import { ignoreDamage } from '../errors.ts';
import {
  type Archive,
  isOutline,
  openArchive,
  openRecoveryPoint,
  readRecords,
} from '../repository/archive.ts';
import { type RecoveryPoint, rowOfRecord } from '../repository/recovery-point.ts';
import {
  listNumbered,
  listRecoveryPoints,
  pointNumberOf,
  type Repository,
  snapshotName,
} from '../repository/repository.ts';

/** A state of the row, and the archive that has it. Neither is authenticated yet. */
export interface LaterSettings {
  readonly row: Row;
  readonly archive: Archive<RecoveryPoint>;
}

/**
 * Returns the newest intact copy of the row in the archives after `point`, if they have one. Archives from
 * after a rotation of the seal are skipped, because the seal of `point` cannot authenticate them.
 */
export async function findLaterSettings(
  repository: Repository,
  point: RecoveryPoint,
): Promise<LaterSettings | undefined> {
  const snapshots = new Set(await listNumbered(repository, 'snapshots'));
  for (const name of (await listRecoveryPoints(repository, point.number + 1)).toReversed()) {
    const later = await openRecoveryPoint(repository, name).catch(ignoreDamage);
    if (later === undefined || isOutline(later) || later.summary.seal !== point.seal) continue;
    // The summary may be forged. A snapshot's MAC covers its name, and so proves that it is a later one.
    const snapshot = snapshotName({ number: pointNumberOf(name), id: later.summary.id });
    for (const each of snapshots.has(snapshot) ? [name, snapshot] : [name]) {
      const found = await readSettings(repository, each).catch(ignoreDamage);
      if (found?.archive.summary.repository === point.repository) return found;
    }
  }
  return undefined;
}

async function readSettings(repository: Repository, name: string): Promise<LaterSettings | undefined> {
  const archive = await openArchive<RecoveryPoint>(repository, name);
  let found: Row | undefined;
  // Read to the end, where the hash of the records is checked.
  for await (const [head, body] of readRecords(repository, archive)) {
    if (head[0] !== 'row' || head[1] !== savedSettingsTable.name || head[2] !== SAVED_SETTINGS_ROW) continue;
    const row = rowOfRecord(head, Buffer.from(body));
    if (!row.isDamaged && row.version > 0) found = row;
  }
  return found && { row: found, archive };
}
