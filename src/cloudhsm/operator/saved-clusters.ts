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
  /** The backup that a restore would use. Absent if the cluster has no backup. */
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
  /** False only if the backup is known to have all users and keys of the HSMs, also those outside KMS. */
  Changed: flag,
  /** Whether the HSMs are known to differ from the backup. */
  IsDifferent: flag,
  /** The number of KMS keys in its key store, except those that are scheduled for deletion. */
  KmsKeys: count,
  /** Whether the backup was compared with those keys. */
  IsChecked: flag,
  /** The number and ids of the KMS keys that the backup is known to lack. */
  MissingKeys: count,
  FirstMissingKeys: listOf(text),
  /** The KMS keys that the HSMs lack, and whether a backup or a related cluster may have any of them. */
  KeysMissingFromHsms: listOf(text),
  IsRecoverable: flag,
  /** The HSMs that were reverted to an earlier state. Absent if there are none. */
  RevertedHsms: listOf(text),
} as const;
export const savedClusterShape = structure(savedClusterMembers, [
  'Device',
  'NotSent',
  'HsmBackupId',
  'HsmBackupCreated',
  'Problem',
  'RevertedHsms',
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
  Changed: cluster.comparison !== 'equal',
  IsDifferent: cluster.comparison === 'different',
  KmsKeys: cluster.kmsKeys,
  IsChecked: cluster.missingFromBackup !== undefined,
  MissingKeys: cluster.missingFromBackup?.length ?? 0,
  FirstMissingKeys: cluster.missingFromBackup ?? [],
  KeysMissingFromHsms: cluster.missingFromHsms,
  IsRecoverable: cluster.isRecoverable,
  ...(cluster.revertedHsms.length > 0 && { RevertedHsms: cluster.revertedHsms }),
});
