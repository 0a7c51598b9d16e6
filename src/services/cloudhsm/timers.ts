/** The durable jobs that are committed with changes to clusters. `server/` binds them to the store's job queue. */
import type { AccountRegion } from '../../core/ids.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';

export interface ClusterTimer extends AccountRegion {
  readonly clusterId: string;
}
export interface HsmTimer extends ClusterTimer {
  readonly hsmId: string;
}
export interface BackupTimer extends AccountRegion {
  readonly backupId: string;
}

export interface ClusterTimers {
  createCluster(of: ClusterTimer, due: number): RowsChange;
  initializeCluster(of: ClusterTimer, due: number): RowsChange;
  deleteCluster(of: ClusterTimer, due: number): RowsChange;
  deleteHsm(of: HsmTimer, due: number): RowsChange;
  takeBackup(of: BackupTimer, due: number): RowsChange;
  destroyBackup(of: BackupTimer, due: number): RowsChange;
  dailyBackup(of: ClusterTimer, due: number): RowsChange;
  expireBackups(of: ClusterTimer, due: number): RowsChange;
}
