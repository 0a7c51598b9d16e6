/**
 * The backup state of HSM clusters, as the operator API returns it in descriptions of backups and for
 * `lockholm status`.
 */

import {
  count,
  flag,
  isoTime,
  listOf,
  structure,
  text,
  type ValueOf,
} from '@lockholm/base/aws/operator-shapes';
import type { ClusterBackupStatus } from './cluster-backups.ts';

export const savedClusterMembers = {
  ClusterId: text,
  AccountId: text,
  Region: text,
  /** The cluster's newest backup. Absent if it has no backup. */
  HsmBackupId: text,
  HsmBackupCreated: text,
  /** Whether its HSMs and their backups are on a remote machine. */
  Elsewhere: flag,
  /** Why the server's backup does not get the keys from that machine, and what to do. */
  NotSent: text,
  /** The hardware HSM that holds its keys. Backups have only the labels of those keys. */
  Device: text,
  /** Why the cluster cannot be backed up, and what to do. */
  Problem: text,
  /** Whether users or keys in its HSMs have changed since the backup. Also true if an HSM is unreachable. */
  Changed: flag,
  /**
   * The number and ids of KMS keys whose material is not backed up. A server backup records at most 100 ids.
   */
  MissingKeys: count,
  FirstMissingKeys: listOf(text),
} as const;
export const savedClusterShape = structure(savedClusterMembers, [
  'Device',
  'NotSent',
  'HsmBackupId',
  'HsmBackupCreated',
  'Problem',
]);
export type ShownSavedCluster = ValueOf<typeof savedClusterShape>;

/** Converts a cluster's backup state to its form in a response. */
export const shownSavedCluster = (cluster: ClusterBackupStatus): ShownSavedCluster => ({
  ClusterId: cluster.id,
  AccountId: cluster.account,
  Region: cluster.region,
  ...(cluster.backup && {
    HsmBackupId: cluster.backup.id,
    HsmBackupCreated: isoTime(cluster.backup.created),
  }),
  Elsewhere: cluster.elsewhere,
  ...(cluster.notSent !== undefined && { NotSent: cluster.notSent }),
  ...(cluster.problem !== undefined && { Problem: cluster.problem }),
  ...(cluster.device !== undefined && { Device: cluster.device }),
  Changed: cluster.changed,
  MissingKeys: cluster.missingKeys,
  FirstMissingKeys: cluster.firstMissingKeys,
});
