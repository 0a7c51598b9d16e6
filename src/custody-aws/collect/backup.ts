/**
 * Describes how the custody report on AWS lists the vaults and recovery points of AWS Backup, and reads their
 * keys. kind.ts runs these definitions.
 */

import { actionsOn } from './actions.ts';
import { OWN_SNAPSHOTS } from './ebs.ts';
import { policyOpenings } from './external-principals.ts';
import { arnOf, defineKind, type ExamineKind, keyIf, keyOr } from './kind.ts';
import type { Scope } from './scope.ts';

/**
 * AWS Backup encrypts these resource types under the vault's key, whatever protects their source
 * (lifetimes.ts).
 */
const INDEPENDENT_BACKUPS = ['S3', 'EFS', 'Timestream', 'VirtualMachine'];

const listVaults = async (scope: Scope) => (await scope.call('backup:ListBackupVaults', {}))?.BackupVaultList;

/** Returns the recovery points of all vaults, except those whose data the report has under another name. */
async function listRecoveryPoints(scope: Scope) {
  const ofVaults = ((await listVaults(scope)) ?? []).map(async ({ BackupVaultName }) => {
    if (!BackupVaultName) return [];
    const vault = scope.arn('backup', `backup-vault:${BackupVaultName}`);
    const answer = await scope.call('backup:ListRecoveryPointsByBackupVault', { BackupVaultName }, vault);
    return answer?.RecoveryPoints ?? [];
  });
  const points = (await Promise.all(ofVaults)).flat();
  const isListedAsSnapshot = await findSnapshots(scope);
  // A parent (composite) recovery point only groups others, which the vault lists too.
  return points.filter(
    ({ IsParent, RecoveryPointArn = '' }) => !IsParent && !isListedAsSnapshot(RecoveryPointArn),
  );
}

/**
 * Returns a function that checks whether EC2 or RDS has listed a recovery point's data. The recovery point of
 * a volume or database is a snapshot, and has the snapshot's ARN. That of an instance is a machine image,
 * which consists of EBS snapshots. Failed calls are ignored here, because ebs.ts and rds.ts record them.
 */
async function findSnapshots(scope: Scope): Promise<(arn: string) => boolean> {
  const [ebs, instances, clusters] = await Promise.all([
    scope.tryCall('ec2:DescribeSnapshots', OWN_SNAPSHOTS),
    scope.tryCall('rds:DescribeDBSnapshots', {}),
    scope.tryCall('rds:DescribeDBClusterSnapshots', {}),
  ]);
  const ebsSnapshots = ebs.output?.Snapshots ?? [];
  const listed = new Set([
    ...ebsSnapshots.map((each) => `ec2:snapshot/${each.SnapshotId}`),
    ...(instances.output?.DBSnapshots ?? []).map((each) => `rds:snapshot:${each.DBSnapshotIdentifier}`),
    ...(clusters.output?.DBClusterSnapshots ?? []).map(
      (each) => `rds:cluster-snapshot:${each.DBClusterSnapshotIdentifier}`,
    ),
  ]);
  const hasAllEbsSnapshots = ebs.error === undefined && ebsSnapshots.length > 0;
  return (arn) => {
    const [, , service, , , ...resource] = arn.split(':');
    const name = [service, ...resource].join(':');
    return name.startsWith('ec2:image/') ? hasAllEbsSnapshots : listed.has(name);
  };
}

export const backupKinds: readonly ExamineKind[] = [
  defineKind({
    kind: 'Backup vault',
    list: listVaults,
    name: (vault) => vault.BackupVaultName,
    arn: arnOf('backup', 'backup-vault:'),
    key: (vault) =>
      vault.EncryptionKeyType === 'AWS_OWNED_KMS_KEY'
        ? 'aws-owned'
        : keyOr(vault.EncryptionKeyArn, 'unknown'),
    async openings(_, { name, arn, scope }) {
      const answer = await scope.call('backup:GetBackupVaultAccessPolicy', { BackupVaultName: name });
      return policyOpenings(scope, answer?.Policy, { arn, ...actionsOn.vault });
    },
  }),
  defineKind({
    kind: 'Recovery point',
    list: listRecoveryPoints,
    name: (point) => point.RecoveryPointArn,
    arn: (name) => name,
    key: (point) =>
      point.EncryptionKeyType === 'AWS_OWNED_KMS_KEY'
        ? 'aws-owned'
        : keyIf(point.IsEncrypted, point.EncryptionKeyArn),
    usage: ({ ResourceType = '' }) => ({ isInUse: !INDEPENDENT_BACKUPS.includes(ResourceType), links: [] }),
  }),
];
