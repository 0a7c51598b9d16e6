/**
 * The audit events (CloudTrail service events) for changes that Lockholm makes to clusters in the background.
 */
import type { AccountRegion } from '@lockholm/base/ids';
import type { JsonObject } from '@lockholm/base/text/json';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';

/**
 * The event names. Those that do not explain themselves are:
 * - `UpdateCluster`: the cluster's record was updated from the reports of its HSMs.
 * - `RecordExports`, `RecordUnwrapped`: keys were exported from the HSMs, or unwrapped into them.
 * - `RecordAuditHead`: the latest hash of an HSM's own audit log was recorded.
 */
export type ClusterEventName =
  | 'CreateCluster'
  | 'UpdateCluster'
  | 'InitializeCluster'
  | 'ActivateCluster'
  | 'DeleteCluster'
  | 'CreateHsm'
  | 'DeleteHsm'
  | 'EraseLostHsm'
  | 'HsmTampered'
  | 'HsmReverted'
  | 'CreateBackup'
  | 'DeleteBackup'
  | 'RecordAuditHead'
  | 'RecordExports'
  | 'RecordUnwrapped';

export interface ClusterEvent extends AccountRegion {
  readonly name: ClusterEventName;
  readonly resources: readonly string[];
  readonly additionalEventData: JsonObject;
  /** Set if a tenant caused the change, which is then subject to the account's storage limit. */
  readonly isRequested?: true;
}

export interface ClusterEvents {
  /** Makes the change and its audit log entry durable together, as a call's `commit` does. */
  commit(change: RowsChange, event: ClusterEvent): Promise<void>;
}
