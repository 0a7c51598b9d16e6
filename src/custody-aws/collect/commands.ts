/**
 * The AWS SDK clients and commands that the custody report can use, keyed by the service's IAM prefix. Only
 * connection.ts loads this file, so a report from a saved file loads no SDK client.
 */
import * as backup from '@aws-sdk/client-backup';
import * as cloudhsm from '@aws-sdk/client-cloudhsm-v2';
import * as cloudtrail from '@aws-sdk/client-cloudtrail';
import * as logs from '@aws-sdk/client-cloudwatch-logs';
import * as dynamodb from '@aws-sdk/client-dynamodb';
import * as ec2 from '@aws-sdk/client-ec2';
import * as ecr from '@aws-sdk/client-ecr';
import * as elasticfilesystem from '@aws-sdk/client-efs';
import * as eks from '@aws-sdk/client-eks';
import * as elasticache from '@aws-sdk/client-elasticache';
import * as iam from '@aws-sdk/client-iam';
import * as kinesis from '@aws-sdk/client-kinesis';
import * as kms from '@aws-sdk/client-kms';
import * as lambda from '@aws-sdk/client-lambda';
import * as es from '@aws-sdk/client-opensearch';
import * as organizations from '@aws-sdk/client-organizations';
import * as rds from '@aws-sdk/client-rds';
import * as redshift from '@aws-sdk/client-redshift';
import * as tag from '@aws-sdk/client-resource-groups-tagging-api';
import * as s3 from '@aws-sdk/client-s3';
import * as s3control from '@aws-sdk/client-s3-control';
import * as secretsmanager from '@aws-sdk/client-secrets-manager';
import * as sns from '@aws-sdk/client-sns';
import * as sqs from '@aws-sdk/client-sqs';
import * as ssm from '@aws-sdk/client-ssm';

export const clients = {
  backup: backup.BackupClient,
  cloudhsm: cloudhsm.CloudHSMV2Client,
  cloudtrail: cloudtrail.CloudTrailClient,
  dynamodb: dynamodb.DynamoDBClient,
  ec2: ec2.EC2Client,
  ecr: ecr.ECRClient,
  eks: eks.EKSClient,
  elasticache: elasticache.ElastiCacheClient,
  elasticfilesystem: elasticfilesystem.EFSClient,
  es: es.OpenSearchClient,
  iam: iam.IAMClient,
  kinesis: kinesis.KinesisClient,
  kms: kms.KMSClient,
  lambda: lambda.LambdaClient,
  logs: logs.CloudWatchLogsClient,
  organizations: organizations.OrganizationsClient,
  rds: rds.RDSClient,
  redshift: redshift.RedshiftClient,
  s3: s3.S3Client,
  s3control: s3control.S3ControlClient,
  secretsmanager: secretsmanager.SecretsManagerClient,
  sns: sns.SNSClient,
  sqs: sqs.SQSClient,
  ssm: ssm.SSMClient,
  tag: tag.ResourceGroupsTaggingAPIClient,
} as const;

/** The SDK IDs that differ from the service's IAM prefix. */
const SERVICE_IDS: Partial<Record<keyof typeof clients, string>> = {
  cloudhsm: 'CloudHSM V2',
  elasticfilesystem: 'EFS',
  es: 'OpenSearch',
  logs: 'CloudWatch Logs',
  s3control: 'S3 Control',
  secretsmanager: 'Secrets Manager',
  tag: 'Resource Groups Tagging API',
};

/**
 * Returns a service's SDK ID, although possibly in the wrong case. Profiles and environment variables
 * configure endpoints by this ID.
 */
export const serviceIdOf = (service: keyof typeof clients): string => SERVICE_IDS[service] ?? service;

export const commands = {
  'backup:ListBackupVaults': backup.ListBackupVaultsCommand,
  'backup:ListRecoveryPointsByBackupVault': backup.ListRecoveryPointsByBackupVaultCommand,
  'backup:GetBackupVaultAccessPolicy': backup.GetBackupVaultAccessPolicyCommand,
  'cloudhsm:DescribeClusters': cloudhsm.DescribeClustersCommand,
  'cloudhsm:DescribeBackups': cloudhsm.DescribeBackupsCommand,
  'cloudhsm:GetResourcePolicy': cloudhsm.GetResourcePolicyCommand,
  'cloudtrail:LookupEvents': cloudtrail.LookupEventsCommand,
  'dynamodb:ListTables': dynamodb.ListTablesCommand,
  'dynamodb:DescribeTable': dynamodb.DescribeTableCommand,
  'dynamodb:GetResourcePolicy': dynamodb.GetResourcePolicyCommand,
  'ec2:DescribeRegions': ec2.DescribeRegionsCommand,
  'ec2:DescribeVolumes': ec2.DescribeVolumesCommand,
  'ec2:DescribeSnapshots': ec2.DescribeSnapshotsCommand,
  'ec2:DescribeSnapshotAttribute': ec2.DescribeSnapshotAttributeCommand,
  'ecr:DescribeRepositories': ecr.DescribeRepositoriesCommand,
  'ecr:GetRepositoryPolicy': ecr.GetRepositoryPolicyCommand,
  'eks:ListClusters': eks.ListClustersCommand,
  'eks:DescribeCluster': eks.DescribeClusterCommand,
  'elasticache:DescribeReplicationGroups': elasticache.DescribeReplicationGroupsCommand,
  'elasticfilesystem:DescribeFileSystems': elasticfilesystem.DescribeFileSystemsCommand,
  'elasticfilesystem:DescribeFileSystemPolicy': elasticfilesystem.DescribeFileSystemPolicyCommand,
  'es:ListDomainNames': es.ListDomainNamesCommand,
  'es:DescribeDomain': es.DescribeDomainCommand,
  'iam:ListRoles': iam.ListRolesCommand,
  'kinesis:ListStreams': kinesis.ListStreamsCommand,
  'kinesis:DescribeStreamSummary': kinesis.DescribeStreamSummaryCommand,
  'kinesis:GetResourcePolicy': kinesis.GetResourcePolicyCommand,
  'kms:ListKeys': kms.ListKeysCommand,
  'kms:ListAliases': kms.ListAliasesCommand,
  'kms:DescribeKey': kms.DescribeKeyCommand,
  'kms:ListKeyRotations': kms.ListKeyRotationsCommand,
  'kms:DescribeCustomKeyStores': kms.DescribeCustomKeyStoresCommand,
  'kms:GetKeyPolicy': kms.GetKeyPolicyCommand,
  'kms:ListGrants': kms.ListGrantsCommand,
  'lambda:ListFunctions': lambda.ListFunctionsCommand,
  'lambda:GetPolicy': lambda.GetPolicyCommand,
  'logs:DescribeLogGroups': logs.DescribeLogGroupsCommand,
  'organizations:ListAccounts': organizations.ListAccountsCommand,
  'rds:DescribeDBInstances': rds.DescribeDBInstancesCommand,
  'rds:DescribeDBClusters': rds.DescribeDBClustersCommand,
  'rds:DescribeDBSnapshots': rds.DescribeDBSnapshotsCommand,
  'rds:DescribeDBClusterSnapshots': rds.DescribeDBClusterSnapshotsCommand,
  'rds:DescribeDBSnapshotAttributes': rds.DescribeDBSnapshotAttributesCommand,
  'rds:DescribeDBClusterSnapshotAttributes': rds.DescribeDBClusterSnapshotAttributesCommand,
  'redshift:DescribeClusters': redshift.DescribeClustersCommand,
  's3:ListBuckets': s3.ListBucketsCommand,
  's3:GetBucketLocation': s3.GetBucketLocationCommand,
  's3:GetBucketEncryption': s3.GetBucketEncryptionCommand,
  's3:GetBucketPolicy': s3.GetBucketPolicyCommand,
  's3:GetBucketAcl': s3.GetBucketAclCommand,
  's3:GetPublicAccessBlock': s3.GetPublicAccessBlockCommand,
  's3:GetBucketReplication': s3.GetBucketReplicationCommand,
  's3control:GetPublicAccessBlock': s3control.GetPublicAccessBlockCommand,
  'secretsmanager:ListSecrets': secretsmanager.ListSecretsCommand,
  'secretsmanager:DescribeSecret': secretsmanager.DescribeSecretCommand,
  'secretsmanager:ListSecretVersionIds': secretsmanager.ListSecretVersionIdsCommand,
  'secretsmanager:GetResourcePolicy': secretsmanager.GetResourcePolicyCommand,
  'sns:ListTopics': sns.ListTopicsCommand,
  'sns:GetTopicAttributes': sns.GetTopicAttributesCommand,
  'sqs:ListQueues': sqs.ListQueuesCommand,
  'sqs:GetQueueAttributes': sqs.GetQueueAttributesCommand,
  'ssm:DescribeParameters': ssm.DescribeParametersCommand,
  'tag:GetResources': tag.GetResourcesCommand,
} as const;
