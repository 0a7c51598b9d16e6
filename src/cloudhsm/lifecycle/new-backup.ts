/** Schedules the automatic backups of a cluster: on activation, when HSMs are added or removed, and daily. */

import { DAY_MS } from '@lockholm/base/clock';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { CloudHsm } from '../dependencies.ts';
import { type BackupRecord, backupRowId, hsmBackupTable, newBackup } from '../model/backup.ts';
import type { ClusterRecord } from '../model/cluster.ts';
import { newId } from '../model/ids.ts';

type Parts = Pick<CloudHsm, 'timers'>;

/** Returns a change that inserts a backup's row and schedules the job that creates its file. */
export function createBackupWithJob(cluster: ClusterRecord, now: number, { timers }: Parts): RowsChange {
  const { backup, change } = createBackupRow(cluster, now);
  const { account, region, id } = backup;
  return joinChanges(change, timers.takeBackup({ account, region, backupId: id }, now));
}

/** Like `createBackupWithJob`, but schedules no job. The caller must run `makeBackup`. */
export function createBackupRow(
  cluster: ClusterRecord,
  now: number,
): { readonly backup: BackupRecord; readonly change: RowsChange } {
  const backup = newBackup(cluster, newId('backup'), now);
  return { backup, change: hsmBackupTable.insert(backupRowId(backup, backup.id), backup) };
}

/** Schedules the first daily backup. The same commit MUST set the cluster's `nextBackup` to `due`. */
export function scheduleFirstBackup(
  { account, region, id }: ClusterRecord,
  now: number,
  { timers }: Parts,
): { readonly due: number; readonly change: RowsChange } {
  const due = now + DAY_MS;
  return { due, change: timers.dailyBackup({ account, region, clusterId: id }, due) };
}
