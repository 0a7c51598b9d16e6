/**
 * Lists how long AWS keeps the data key of each kind of resource in memory, with the AWS document that says
 * so. The report can examine only the kinds that are listed here. If AWS describes one data key for a whole
 * running resource, or states no time limit, the key is assumed to stay in memory while the resource is in
 * use. custody-rules/data-keys.ts has the rule that turns a lifetime into an answer of the custody report.
 */
import { type DataKeyLifetime, VOLUME_KEY_LIFETIME } from '@lockholm/custody-rules/data-keys';

export interface DeclaredLifetime {
  readonly lifetime: DataKeyLifetime;
  readonly says: string;
  readonly source: string;
  readonly url: string;
}

const DOCS = 'https://docs.aws.amazon.com';

const volume: DeclaredLifetime = {
  lifetime: VOLUME_KEY_LIFETIME,
  says: 'The host keeps the key of an attached volume in memory. Its snapshots, and volumes made from them under the same KMS key, share that key.',
  source: 'KMS cryptographic details, "Amazon EBS volume encryption"; EBS user guide',
  url: `${DOCS}/kms/latest/cryptographic-details/ebs-volume-encryption.html`,
};

const database: DeclaredLifetime = {
  lifetime: 'while in use',
  says: 'A database can keep running after its KMS key is disabled, so it is evaluated like a volume. A snapshot is assumed to share the data key of any database under the same KMS key.',
  source: 'RDS and Aurora user guides, "AWS KMS key management"',
  url: `${DOCS}/AmazonRDS/latest/UserGuide/Overview.Encryption.Keys.html`,
};

const backup = {
  source: 'Backup developer guide, "Encryption for backups"',
  url: `${DOCS}/aws-backup/latest/devguide/encryption.html`,
};

export const lifetimes = {
  'S3 bucket': {
    lifetime: 'briefly',
    says: 'Each object has its own data key. An S3 Bucket Key, if enabled, decrypts many objects without a call to KMS. AWS calls it short-lived, but gives no figure.',
    source: 'S3 user guide, "Reducing the cost of SSE-KMS with Amazon S3 Bucket Keys"',
    url: `${DOCS}/AmazonS3/latest/userguide/bucket-key.html`,
  },
  'EBS volume': volume,
  'EBS snapshot': volume,
  'RDS instance': database,
  'RDS cluster': database,
  'RDS snapshot': database,
  'RDS cluster snapshot': database,
  'DynamoDB table': {
    lifetime: 'while in use',
    says: 'One table key decrypts the whole table. It is cached until a caller has been idle for five minutes.',
    source: 'DynamoDB developer guide, "Encryption at rest usage notes"',
    url: `${DOCS}/amazondynamodb/latest/developerguide/encryption.usagenotes.html`,
  },
  'EFS file system': {
    lifetime: 'while in use',
    says: 'A mounted file system keeps working for an unstated time after its KMS key is disabled, so the worst is assumed.',
    source: 'EFS user guide, "Managing access to encrypted file systems"',
    url: `${DOCS}/efs/latest/ug/managing-encrypt.html`,
  },
  'Redshift cluster': {
    lifetime: 'while in use',
    says: 'One database key decrypts all blocks, and the cluster keeps it in memory.',
    source: 'Redshift management guide, "Database encryption"',
    url: `${DOCS}/redshift/latest/mgmt/working-with-db-encryption.html`,
  },
  'OpenSearch domain': {
    lifetime: 'while in use',
    says: "The key protects the disks of the domain's nodes, so it is evaluated like a volume.",
    source: 'OpenSearch Service developer guide, "Encryption of data at rest"',
    url: `${DOCS}/opensearch-service/latest/developerguide/encryption-at-rest.html`,
  },
  'ElastiCache group': {
    lifetime: 'while in use',
    says: 'The key protects only disks and backups. The nodes have all the data in memory.',
    source: 'ElastiCache user guide, "At-rest encryption"',
    url: `${DOCS}/AmazonElastiCache/latest/dg/at-rest-encryption.html`,
  },
  'EKS cluster': {
    lifetime: 'while in use',
    says: 'The API server caches the seed from which it derives the data keys.',
    source: 'EKS user guide, "Default envelope encryption for all Kubernetes API data"',
    url: `${DOCS}/eks/latest/userguide/envelope-encryption.html`,
  },
  'Backup vault': {
    ...backup,
    lifetime: 'briefly',
    says: "A vault's key is used while a backup is made, copied or restored.",
  },
  'Recovery point': {
    ...backup,
    lifetime: 'while in use',
    says: 'Backups of S3, EFS, Timestream and virtual machines are encrypted independently. Any other is assumed to share the data key of a source that is in use.',
  },
  Secret: {
    lifetime: 'briefly',
    says: 'Each value has its own data key, which is removed from memory after use.',
    source: 'Secrets Manager user guide, "Secret encryption and decryption"',
    url: `${DOCS}/secretsmanager/latest/userguide/security-encryption.html`,
  },
  'SSM parameter': {
    lifetime: 'briefly',
    says: 'KMS decrypts the value, or its own data key, for each read.',
    source: 'Systems Manager user guide, "KMS encryption for SecureString parameters"',
    url: `${DOCS}/systems-manager/latest/userguide/secure-string-parameter-kms-encryption.html`,
  },
  'SQS queue': {
    lifetime: 'briefly',
    says: 'A data key is reused for five minutes by default, and for 24 hours at most.',
    source: 'SQS developer guide, "Key management"',
    url: `${DOCS}/AWSSimpleQueueService/latest/SQSDeveloperGuide/sqs-key-management.html`,
  },
  'SNS topic': {
    lifetime: 'briefly',
    says: 'A data key is reused for five minutes.',
    source: 'SNS developer guide, "Key management"',
    url: `${DOCS}/sns/latest/dg/sns-key-management.html`,
  },
  'Kinesis stream': {
    lifetime: 'briefly',
    says: 'The data key is replaced about every five minutes.',
    source: 'Kinesis Data Streams developer guide, "Costs, Regions, and performance considerations"',
    url: `${DOCS}/streams/latest/dev/costs-performance.html`,
  },
  'Log group': {
    lifetime: 'briefly',
    says: 'The service needs the KMS key whenever events are requested.',
    source: 'CloudWatch Logs user guide, "Encrypt log data using KMS"',
    url: `${DOCS}/AmazonCloudWatch/latest/logs/encrypt-log-data-kms.html`,
  },
  'ECR repository': {
    lifetime: 'briefly',
    says: 'KMS makes a data key for each push, and decrypts it for each pull.',
    source: 'ECR user guide, "Encryption at rest"',
    url: `${DOCS}/AmazonECR/latest/userguide/encryption-at-rest.html`,
  },
  'Lambda function': {
    lifetime: 'while in use',
    says: 'Each instance of the function has all the variables in memory, for an unstated time, so the worst is assumed.',
    source: 'Lambda developer guide, "Securing Lambda environment variables"',
    url: `${DOCS}/lambda/latest/dg/configuration-envvars-encryption.html`,
  },
} as const satisfies Readonly<Record<string, DeclaredLifetime>>;

/** The singular name of a kind of resource, such as `S3 bucket`. */
export type KindName = keyof typeof lifetimes;
