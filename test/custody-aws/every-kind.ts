/** A made-up account with one resource of every kind. */
import { type Answers, keyArn, OWN, REGION } from './support.ts';

const Policy = '{"Statement":[]}';

/** Every resource is under one key of this origin, and has the name `one`. */
export function everyKind(Origin: string): Answers {
  const KmsKeyId = keyArn('k');
  const stored = { Encrypted: true, StorageEncrypted: true, KmsKeyId };
  const manual = { ...stored, SnapshotType: 'manual' };
  const byDefault = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: KmsKeyId };
  const Attributes = { KmsMasterKeyId: KmsKeyId, Policy };
  return {
    'kms:ListKeys': { Keys: [{ KeyArn: KmsKeyId }] },
    'kms:DescribeKey': {
      KeyMetadata: { KeyManager: 'CUSTOMER', KeyState: 'Enabled', KeySpec: 'SYMMETRIC_DEFAULT', Origin },
    },
    'cloudhsm:DescribeBackups': { Backups: [{ BackupId: 'one', BackupState: 'READY' }] },
    'iam:ListRoles': { Roles: [] },
    's3:ListBuckets': { Buckets: [{ Name: 'one' }] },
    's3:GetBucketLocation': { LocationConstraint: REGION },
    's3:GetBucketEncryption': {
      ServerSideEncryptionConfiguration: { Rules: [{ ApplyServerSideEncryptionByDefault: byDefault }] },
    },
    'ec2:DescribeVolumes': { Volumes: [{ VolumeId: 'one', State: 'in-use', ...stored }] },
    'ec2:DescribeSnapshots': { Snapshots: [{ SnapshotId: 'snap-one', VolumeId: 'vol-deleted', ...stored }] },
    'rds:DescribeDBInstances': { DBInstances: [{ DBInstanceIdentifier: 'one', ...stored }] },
    'rds:DescribeDBClusters': { DBClusters: [{ DBClusterIdentifier: 'one', ...stored }] },
    'rds:DescribeDBSnapshots': { DBSnapshots: [{ DBSnapshotIdentifier: 'one', ...manual }] },
    'rds:DescribeDBClusterSnapshots': {
      DBClusterSnapshots: [{ DBClusterSnapshotIdentifier: 'one', ...manual }],
    },
    'rds:DescribeDBSnapshotAttributes': { DBSnapshotAttributesResult: { DBSnapshotAttributes: [] } },
    'rds:DescribeDBClusterSnapshotAttributes': {
      DBClusterSnapshotAttributesResult: { DBClusterSnapshotAttributes: [] },
    },
    'dynamodb:ListTables': { TableNames: ['one'] },
    'dynamodb:DescribeTable': { Table: { SSEDescription: { KMSMasterKeyArn: KmsKeyId } } },
    'elasticfilesystem:DescribeFileSystems': { FileSystems: [{ FileSystemId: 'one', ...stored }] },
    'secretsmanager:ListSecrets': { SecretList: [{ Name: 'one', KmsKeyId }] },
    'ssm:DescribeParameters': { Parameters: [{ Name: 'one', Type: 'SecureString', KeyId: KmsKeyId }] },
    'sqs:ListQueues': { QueueUrls: [`https://sqs/${OWN}/one`] },
    'sqs:GetQueueAttributes': { Attributes },
    'sns:ListTopics': { Topics: [{ TopicArn: 'one' }] },
    'sns:GetTopicAttributes': { Attributes },
    'logs:DescribeLogGroups': { logGroups: [{ logGroupName: 'one', kmsKeyId: KmsKeyId }] },
    'backup:ListBackupVaults': { BackupVaultList: [{ BackupVaultName: 'one', EncryptionKeyArn: KmsKeyId }] },
    'backup:ListRecoveryPointsByBackupVault': {
      RecoveryPoints: [
        {
          RecoveryPointArn: 'arn:aws:one',
          ResourceType: 'S3',
          IsEncrypted: true,
          EncryptionKeyArn: KmsKeyId,
        },
      ],
    },
    'ecr:DescribeRepositories': {
      repositories: [
        { repositoryName: 'one', encryptionConfiguration: { encryptionType: 'KMS', kmsKey: KmsKeyId } },
      ],
    },
    'redshift:DescribeClusters': { Clusters: [{ ClusterIdentifier: 'one', ...stored }] },
    'lambda:ListFunctions': { Functions: [{ FunctionName: 'one', KMSKeyArn: KmsKeyId }] },
    'eks:ListClusters': { clusters: ['one'] },
    'eks:DescribeCluster': { cluster: { encryptionConfig: [{ provider: { keyArn: KmsKeyId } }] } },
    'kinesis:ListStreams': { StreamNames: ['one'] },
    'kinesis:DescribeStreamSummary': { StreamDescriptionSummary: { EncryptionType: 'KMS', KeyId: KmsKeyId } },
    'elasticache:DescribeReplicationGroups': { ReplicationGroups: [{ ReplicationGroupId: 'one', KmsKeyId }] },
    'es:ListDomainNames': { DomainNames: [{ DomainName: 'one' }] },
    'es:DescribeDomain': { DomainStatus: { EncryptionAtRestOptions: { Enabled: true, KmsKeyId } } },
  };
}
