/**
 * The table of the regional AWS resources that the custody report examines. S3, EBS, RDS, AWS Backup and
 * Secrets Manager have their definitions in files of their own.
 *
 * Each service reports encryption in its own way, and a missing key can mean no encryption, a key that AWS
 * owns, or a key that AWS manages. A wrong guess would misjudge the data. So each kind has a definition with
 * functions that list its resources, read their key setting, and find their external access ("openings").
 * kind.ts runs the definitions, and documents their fields. An unrecognised setting is reported as not known.
 *
 * A new kind also needs its SDK commands in commands.ts, its response fields in calls.ts, the time for
 * which AWS keeps its data key in lifetimes.ts, and the actions of its policy in actions.ts.
 */
import { actionsOn, type ClassifiedActions } from './actions.ts';
import { backupKinds } from './backup.ts';
import { ebsKinds } from './ebs.ts';
import { policyOpenings } from './external-principals.ts';
import { arnOf, byType, defineKind, type ExamineKind, keyIf, keyOr, type NamedResource } from './kind.ts';
import type { Opening } from './openings.ts';
import { rdsKinds } from './rds.ts';
import type { Scope } from './scope.ts';
import { secretKind } from './secrets.ts';

const itself = (name: string): string => name;

const byPolicy = ({ arn, scope }: NamedResource, policy: string | undefined, actions: ClassifiedActions) =>
  policyOpenings(scope, policy, { arn, ...actions });

/** Marks openings as conditional, for services that also require a network route, which is not examined. */
const ifReachable = (openings: readonly Opening[]): readonly Opening[] =>
  openings.map((opening) => ({ doubt: 'depending on the network', ...opening }));

const queueAttributes = async (scope: Scope, QueueUrl: string) =>
  (await scope.call('sqs:GetQueueAttributes', { QueueUrl, AttributeNames: ['All'] }))?.Attributes;
const topicAttributes = async ({ scope, arn }: NamedResource) =>
  (await scope.call('sns:GetTopicAttributes', { TopicArn: arn }))?.Attributes;
const domainStatus = async ({ scope, name }: NamedResource) =>
  (await scope.call('es:DescribeDomain', { DomainName: name }))?.DomainStatus;

/** The states of a table whose KMS key is unusable. No one can read such a table. */
const UNREADABLE_TABLE = ['INACCESSIBLE_ENCRYPTION_CREDENTIALS', 'ARCHIVING', 'ARCHIVED'];

/**
 * Returns the external access to a DynamoDB table. DynamoDB also reports "not found" for the policy of a
 * table that is not active, which must not be mistaken for a deletion.
 */
async function tableOpenings(table: NamedResource): Promise<readonly Opening[] | undefined> {
  const { scope, name, arn } = table;
  const { output } = await scope.tryCall('dynamodb:DescribeTable', { TableName: name });
  const { TableStatus = 'ACTIVE' } = output?.Table ?? {};
  const { error } = await scope.tryCall('dynamodb:GetResourcePolicy', { ResourceArn: arn });
  if (error === 'ResourceNotFoundException' && !['ACTIVE', 'DELETING'].includes(TableStatus)) {
    if (UNREADABLE_TABLE.includes(TableStatus)) return undefined;
    scope.addGap('access', 'A table is not active, so its policy could not be read');
    return [];
  }
  const answer = await scope.call('dynamodb:GetResourcePolicy', { ResourceArn: arn });
  return byPolicy(table, answer?.Policy, actionsOn.table);
}

/**
 * Returns the names of a Region's Kinesis streams, except those that are being created or deleted. Such a
 * stream has no records to read, and Kinesis refuses to return its policy.
 */
async function listStreams(scope: Scope): Promise<readonly string[]> {
  const { StreamNames = [] } = (await scope.call('kinesis:ListStreams', {})) ?? {};
  const kept = StreamNames.map(async (StreamName) => {
    const { output } = await scope.tryCall('kinesis:DescribeStreamSummary', { StreamName });
    const status = output?.StreamDescriptionSummary?.StreamStatus;
    return status === 'CREATING' || status === 'DELETING' ? [] : StreamName;
  });
  return (await Promise.all(kept)).flat();
}

/**
 * Returns the OIDC issuers of a Region's EKS clusters. Failed calls are ignored here, because the definition
 * for EKS below records them.
 */
export async function listClusterIssuers(scope: Scope): Promise<readonly string[]> {
  const { clusters = [] } = (await scope.tryCall('eks:ListClusters', {})).output ?? {};
  const replies = await Promise.all(clusters.map((name) => scope.tryCall('eks:DescribeCluster', { name })));
  return replies.flatMap(
    ({ output }) => output?.cluster?.identity?.oidc?.issuer?.replace('https://', '') ?? [],
  );
}

export const regionalKinds: readonly ExamineKind[] = [
  ...ebsKinds,
  ...rdsKinds,
  ...backupKinds,
  secretKind,
  defineKind({
    kind: 'DynamoDB table',
    list: async (scope) => (await scope.call('dynamodb:ListTables', {}))?.TableNames,
    name: itself,
    arn: arnOf('dynamodb', 'table/'),
    async key(TableName, { scope }) {
      const { Table } = (await scope.call('dynamodb:DescribeTable', { TableName })) ?? {};
      if (Table?.SSEDescription === undefined) return Table && 'aws-owned';
      const replicas = (Table.Replicas ?? []).map(({ KMSMasterKeyId }) =>
        keyOr(KMSMasterKeyId, 'aws-managed'),
      );
      return [keyOr(Table.SSEDescription.KMSMasterKeyArn, 'unknown'), ...replicas];
    },
    openings: (_, table) => tableOpenings(table),
  }),
  defineKind({
    kind: 'EFS file system',
    list: async (scope) => (await scope.call('elasticfilesystem:DescribeFileSystems', {}))?.FileSystems,
    name: (system) => system.FileSystemId,
    arn: arnOf('elasticfilesystem', 'file-system/'),
    key: (system) => keyIf(system.Encrypted, system.KmsKeyId),
    async openings(_, system) {
      const answer = await system.scope.call('elasticfilesystem:DescribeFileSystemPolicy', {
        FileSystemId: system.name,
      });
      // Without a policy, access depends only on the network, which is not examined.
      if (answer && !answer.Policy) return undefined;
      return ifReachable(byPolicy(system, answer?.Policy, actionsOn.fileSystem));
    },
  }),
  defineKind({
    kind: 'SSM parameter',
    covers: 'the current version',
    list: async (scope) => (await scope.call('ssm:DescribeParameters', { MaxResults: 50 }))?.Parameters,
    name: (parameter) => parameter.Name,
    arn: (name, scope) => scope.arn('ssm', `parameter/${name.replace(/^\//, '')}`),
    key: ({ Type, KeyId }) =>
      byType(Type, { String: 'aws-owned', StringList: 'aws-owned', SecureString: keyOr(KeyId, 'unknown') }),
  }),
  defineKind({
    kind: 'SQS queue',
    covers: 'new messages',
    // SQS returns a token for the next page only if the request has a limit.
    list: async (scope) => (await scope.call('sqs:ListQueues', { MaxResults: 1000 }))?.QueueUrls,
    name: (url) => url.split('/').at(-1),
    arn: arnOf('sqs', ''),
    async key(url, { scope }) {
      const attributes = await queueAttributes(scope, url);
      // Even without SSE-SQS, AWS encrypts the disks of a queue, as it does those of a topic.
      return attributes && keyOr(attributes.KmsMasterKeyId, 'aws-owned');
    },
    openings: async (url, queue) =>
      byPolicy(queue, (await queueAttributes(queue.scope, url))?.Policy, actionsOn.queue),
  }),
  defineKind({
    kind: 'SNS topic',
    list: async (scope) => (await scope.call('sns:ListTopics', {}))?.Topics,
    name: (topic) => topic.TopicArn?.split(':').at(-1),
    arn: arnOf('sns', ''),
    async key(_, topic) {
      const attributes = await topicAttributes(topic);
      return attributes && keyOr(attributes.KmsMasterKeyId, 'aws-owned');
    },
    async openings(_, topic) {
      const policy = (await topicAttributes(topic))?.Policy;
      topic.scope.require(policy, "A topic's policy");
      return byPolicy(topic, policy, actionsOn.topic);
    },
  }),
  defineKind({
    kind: 'Log group',
    covers: 'new events',
    list: async (scope) => (await scope.call('logs:DescribeLogGroups', {}))?.logGroups,
    name: (group) => group.logGroupName,
    arn: arnOf('logs', 'log-group:'),
    key: (group) => keyOr(group.kmsKeyId, 'aws-owned'),
  }),
  defineKind({
    kind: 'ECR repository',
    list: async (scope) => (await scope.call('ecr:DescribeRepositories', {}))?.repositories,
    name: (repository) => repository.repositoryName,
    arn: arnOf('ecr', 'repository/'),
    key({ encryptionConfiguration: { encryptionType, kmsKey } = {} }) {
      const key = keyOr(kmsKey, 'unknown');
      return byType(encryptionType, { AES256: 'aws-owned', KMS: key, KMS_DSSE: key });
    },
    async openings(_, repository) {
      const answer = await repository.scope.call('ecr:GetRepositoryPolicy', {
        repositoryName: repository.name,
      });
      return byPolicy(repository, answer?.policyText, actionsOn.repository);
    },
  }),
  defineKind({
    kind: 'Redshift cluster',
    list: async (scope) => (await scope.call('redshift:DescribeClusters', {}))?.Clusters,
    name: (cluster) => cluster.ClusterIdentifier,
    arn: arnOf('redshift', 'cluster:'),
    key: (cluster) => keyIf(cluster.Encrypted, cluster.KmsKeyId),
  }),
  defineKind({
    kind: 'Lambda function',
    covers: 'the environment variables',
    noOperators: 'stated',
    list: async (scope) => (await scope.call('lambda:ListFunctions', {}))?.Functions,
    name: (lambda) => lambda.FunctionName,
    arn: arnOf('lambda', 'function:'),
    key: (lambda) => keyOr(lambda.KMSKeyArn, 'aws-owned'),
    async openings(_, lambda) {
      const answer = await lambda.scope.call('lambda:GetPolicy', { FunctionName: lambda.name });
      return byPolicy(lambda, answer?.Policy, actionsOn.function);
    },
  }),
  defineKind({
    kind: 'EKS cluster',
    covers: "the data of Kubernetes's API",
    noOperators: 'stated',
    list: async (scope) => (await scope.call('eks:ListClusters', {}))?.clusters,
    name: itself,
    arn: arnOf('eks', 'cluster/'),
    async key(name, { scope }) {
      const { version = '', encryptionConfig = [] } =
        (await scope.call('eks:DescribeCluster', { name }))?.cluster ?? {};
      // EKS has had a default key since Kubernetes 1.28.
      const hasDefault = Number(/^1\.(\d+)/.exec(version)?.[1]) >= 28;
      return keyOr(encryptionConfig[0]?.provider?.keyArn, hasDefault ? 'aws-owned' : 'unknown');
    },
  }),
  defineKind({
    kind: 'Kinesis stream',
    covers: 'new records',
    list: listStreams,
    name: itself,
    arn: arnOf('kinesis', 'stream/'),
    async key(StreamName, { scope }) {
      const answer = await scope.call('kinesis:DescribeStreamSummary', { StreamName });
      const { EncryptionType, KeyId } = answer?.StreamDescriptionSummary ?? {};
      return byType(EncryptionType, { NONE: 'none', KMS: keyOr(KeyId, 'unknown') });
    },
    async openings(_, stream) {
      const answer = await stream.scope.call('kinesis:GetResourcePolicy', { ResourceARN: stream.arn });
      return byPolicy(stream, answer?.Policy, actionsOn.stream);
    },
  }),
  defineKind({
    kind: 'ElastiCache group',
    list: async (scope) => (await scope.call('elasticache:DescribeReplicationGroups', {}))?.ReplicationGroups,
    name: (group) => group.ReplicationGroupId,
    arn: arnOf('elasticache', 'replicationgroup:'),
    // AtRestEncryptionEnabled is not read, because AWS documents that it can be wrong.
    key: ({ StorageEncryptionType, KmsKeyId }) =>
      byType(StorageEncryptionType ?? 'sse-kms', {
        none: 'none',
        'sse-elasticache': 'aws-owned',
        'sse-kms': keyOr(KmsKeyId, 'unknown'),
      }),
  }),
  defineKind({
    kind: 'OpenSearch domain',
    list: async (scope) => (await scope.call('es:ListDomainNames', {}))?.DomainNames,
    name: (domain) => domain.DomainName,
    arn: arnOf('es', 'domain/'),
    async key(_, domain) {
      const { Enabled, KmsKeyId } = (await domainStatus(domain))?.EncryptionAtRestOptions ?? {};
      return keyIf(Enabled, KmsKeyId);
    },
    async openings(_, domain) {
      const policy = (await domainStatus(domain))?.AccessPolicies;
      return ifReachable(byPolicy({ ...domain, arn: `${domain.arn}/` }, policy, actionsOn.domain));
    },
  }),
];
