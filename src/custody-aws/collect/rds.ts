/**
 * Describes how the custody report on AWS lists RDS and Aurora databases and snapshots, reads their keys, and
 * finds who they are shared with. kind.ts runs these definitions.
 */

import {
  arnOf,
  byType,
  defineKind,
  type ExamineKind,
  type KeySetting,
  keyIf,
  keyOr,
  type NamedResource,
} from './kind.ts';
import { isUnderKeyOfAws } from './named-keys.ts';
import { bySharing, type Opening } from './openings.ts';
import type { Scope } from './scope.ts';

interface RdsStorage {
  readonly StorageEncryptionType?: string;
  readonly StorageEncrypted?: boolean;
  readonly Encrypted?: boolean;
  readonly KmsKeyId?: string;
}

/**
 * Returns the encryption setting. RDS reports its "encrypted" flag as false under an AWS owned key, so the
 * encryption type takes precedence if it is present.
 */
const rdsKey = ({
  StorageEncryptionType: type,
  StorageEncrypted,
  Encrypted,
  KmsKeyId,
}: RdsStorage): KeySetting =>
  type === undefined
    ? keyIf(StorageEncrypted ?? Encrypted, KmsKeyId)
    : byType(type, { none: 'none', 'sse-rds': 'aws-owned', 'sse-kms': keyOr(KmsKeyId, 'unknown') });

const canBeShared = async (
  item: RdsStorage & { SnapshotType?: string },
  snapshot: NamedResource,
): Promise<boolean> => item.SnapshotType !== 'automated' && !(await isUnderKeyOfAws(item.KmsKeyId, snapshot));

/**
 * Resources with a "link" in common are assumed to share a data key. All databases and snapshots get the same
 * link, because RDS does not report which snapshot a database was restored from.
 */
const links = ['any database'];

/** Returns the external access ("openings") of the accounts that may restore a snapshot. */
function byRestoring(
  scope: Scope,
  attributes: readonly { AttributeName?: string; AttributeValues?: readonly string[] }[] | undefined,
): readonly Opening[] {
  scope.require(attributes, "A snapshot's list of attributes");
  return bySharing(
    scope,
    attributes?.find(({ AttributeName }) => AttributeName === 'restore')?.AttributeValues ?? [],
  );
}

export const rdsKinds: readonly ExamineKind[] = [
  defineKind({
    kind: 'RDS instance',
    list: async (scope) => (await scope.call('rds:DescribeDBInstances', {}))?.DBInstances,
    name: (instance) => instance.DBInstanceIdentifier,
    arn: arnOf('rds', 'db:'),
    key: rdsKey,
    usage: () => ({ isInUse: true, links }),
  }),
  defineKind({
    kind: 'RDS cluster',
    list: async (scope) => (await scope.call('rds:DescribeDBClusters', {}))?.DBClusters,
    name: (cluster) => cluster.DBClusterIdentifier,
    arn: arnOf('rds', 'cluster:'),
    key: rdsKey,
    usage: () => ({ isInUse: true, links }),
  }),
  defineKind({
    kind: 'RDS snapshot',
    list: async (scope) => (await scope.call('rds:DescribeDBSnapshots', {}))?.DBSnapshots,
    name: (snapshot) => snapshot.DBSnapshotIdentifier,
    arn: arnOf('rds', 'snapshot:'),
    key: rdsKey,
    usage: () => ({ isInUse: false, links }),
    async openings(item, snapshot) {
      if (!(await canBeShared(item, snapshot))) return [];
      const { name, scope } = snapshot;
      const answer = await scope.call('rds:DescribeDBSnapshotAttributes', { DBSnapshotIdentifier: name });
      return byRestoring(scope, answer?.DBSnapshotAttributesResult?.DBSnapshotAttributes);
    },
  }),
  defineKind({
    kind: 'RDS cluster snapshot',
    list: async (scope) => (await scope.call('rds:DescribeDBClusterSnapshots', {}))?.DBClusterSnapshots,
    name: (snapshot) => snapshot.DBClusterSnapshotIdentifier,
    arn: arnOf('rds', 'cluster-snapshot:'),
    key: rdsKey,
    usage: () => ({ isInUse: false, links }),
    async openings(item, snapshot) {
      if (!(await canBeShared(item, snapshot))) return [];
      const { name, scope } = snapshot;
      const answer = await scope.call('rds:DescribeDBClusterSnapshotAttributes', {
        DBClusterSnapshotIdentifier: name,
      });
      return byRestoring(scope, answer?.DBClusterSnapshotAttributesResult?.DBClusterSnapshotAttributes);
    },
  }),
];
