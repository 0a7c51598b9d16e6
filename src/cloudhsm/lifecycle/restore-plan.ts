/**
 * Stores and applies the plan for replacing a cluster's HSMs after the server was restored from a backup.
 *
 * Normally the restore replaces each cluster's local HSMs by updating the cluster's row. That is impossible
 * if the row is damaged, and after the row's repair the old HSMs would run again, perhaps from files that
 * lack newer keys. So the restore stores a plan in a separate row, and the reconciler (the background task
 * that starts HSMs) applies the plan before it runs any HSM of that cluster.
 */

import type { RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges, settingTable } from '@lockholm/platform/database/table';
import type { CloudHsm } from '../dependencies.ts';
import type { ClusterImage } from '../images/image.ts';
import { type BackupRecord, backupRowId, hsmBackupTable, newBackup } from '../model/backup.ts';
import type { ClusterRecord, StoredCluster } from '../model/cluster.ts';
import { restoreHsms } from './restore-hsms.ts';

export interface RestorePlan {
  /**
   * The cluster's images (its snapshots in the server's backup) that are not yet recorded as CloudHSM
   * backups.
   */
  readonly images: readonly ClusterImage[];
  /** The backup or image to restore. */
  readonly newest?: Pick<BackupRecord, 'id' | 'created'>;
}

const planTable = settingTable.as<RestorePlan>();
const planId = (clusterRow: string): string => `restore-hsms/${clusterRow}`;

/** Whether the cluster is active, and is not on another machine. It may have no HSMs. */
export const isLocal = ({ state, elsewhere }: ClusterRecord): boolean =>
  state === 'ACTIVE' && elsewhere === undefined;

export const findPlan = ({ rows }: CloudHsm, clusterRow: string) => rows.get(planTable, planId(clusterRow));

/** Returns the change that stores `plan`, or that removes the stored plan if `plan` is undefined. */
export function replacePlan(clusterRow: string, stored: Stored<RestorePlan> | undefined, plan?: RestorePlan) {
  if (plan !== undefined) return planTable.upsert(planId(clusterRow), stored, plan);
  return stored === undefined ? {} : planTable.delete(stored);
}

/**
 * Returns the change that records the images as CloudHSM backups, and recreates the HSMs from the newest
 * backup.
 */
export function carryOutPlan(
  cluster: StoredCluster,
  { images, newest }: RestorePlan,
  parts: CloudHsm,
): RowsChange {
  const { value } = cluster;
  if (!isLocal(value)) return {};
  const added = images.map(({ backupId, created, content }) => ({
    ...newBackup(value, backupId, created),
    state: 'READY' as const,
    content,
  }));
  return joinChanges(
    added.map((each) => hsmBackupTable.insert(backupRowId(each, each.id), each)),
    newest && value.hsms.length > 0 ? restoreHsms(cluster, newest, parts) : {},
  );
}
