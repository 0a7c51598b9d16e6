/**
 * Defines the background jobs of clusters, HSMs and backups. Each function of `clusterTimers` returns a
 * database change that schedules one job, so that the job is committed together with the change that needs
 * it.
 */
import type { AccountRegion } from '@lockholm/base/ids';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { unschedule } from '@lockholm/platform/jobs/job-record';
import { schedulerOf } from '@lockholm/platform/service/jobs';

/**
 * The payload of a job, which identifies the cluster to work on. The next two types add an HSM or a backup.
 */
export interface ClusterTimer extends AccountRegion {
  readonly clusterId: string;
}
export interface HsmTimer extends ClusterTimer {
  readonly hsmId: string;
}
export interface BackupTimer extends AccountRegion {
  readonly backupId: string;
}

export interface ClusterJobs {
  'hsm-create-cluster': ClusterTimer;
  'hsm-initialize-cluster': ClusterTimer;
  'hsm-delete-cluster': ClusterTimer;
  'hsm-delete': HsmTimer;
  'hsm-take-backup': BackupTimer;
  'hsm-destroy-backup': BackupTimer;
  'hsm-daily-backup': ClusterTimer;
  'hsm-expire-backups': ClusterTimer;
}

const schedule = schedulerOf<ClusterJobs>();

export type ClusterTimers = typeof clusterTimers;
export const clusterTimers = {
  createCluster: (of: ClusterTimer, due: number) => schedule('hsm-create-cluster', of.clusterId, of, due),
  initializeCluster: (of: ClusterTimer, due: number) =>
    schedule('hsm-initialize-cluster', of.clusterId, of, due),
  deleteCluster: (of: ClusterTimer, due: number) => schedule('hsm-delete-cluster', of.clusterId, of, due),
  deleteHsm: (of: HsmTimer, due: number) => schedule('hsm-delete', of.hsmId, of, due),
  takeBackup: (of: BackupTimer, due: number) => schedule('hsm-take-backup', of.backupId, of, due),
  destroyBackup: (of: BackupTimer, due: number) => schedule('hsm-destroy-backup', of.backupId, of, due),
  cancelDestruction: (rows: Rows, of: BackupTimer, due: number, now: number) =>
    unschedule(rows, { kind: 'hsm-destroy-backup', id: of.backupId, payload: { ...of }, due }, now),
  dailyBackup: (of: ClusterTimer, due: number) => schedule('hsm-daily-backup', of.clusterId, of, due),
  expireBackups: (of: ClusterTimer, due: number) => schedule('hsm-expire-backups', of.clusterId, of, due),
};
