/**
 * Lists the AWS services that have an AWS managed key in each account, `alias/aws/<service>`. Terraform and
 * CDK look up these keys. Names are as in the descriptions and policies of AWS, except for cloud9, connect,
 * fsx, lex, mq, workmail and workspaces, for which no real key was available to compare.
 */

interface ManagedServiceInfo {
  /** The service, as the policy names it. */
  readonly name: string;
  /** The protected data, as worded in the key's description. */
  readonly protects: string;
  /** The service's name in `kms:ViaService`, if it differs from the name in the alias. */
  readonly via?: string;
  /** The service creates grants on its callers' behalf. */
  readonly usesGrants?: true;
  /** ListAliases lists the alias before the key exists. */
  readonly isPredefined?: true;
}

const isPredefined = true;

const services: Readonly<Record<string, ManagedServiceInfo>> = {
  acm: { name: 'ACM', protects: 'ACM private keys' },
  backup: { name: 'Backup', protects: 'Backup data' },
  cloud9: { name: 'Cloud9', protects: 'Cloud9 data' },
  codeartifact: { name: 'Amazon CodeArtifact', protects: 'CodeArtifact data' },
  codecommit: { name: 'CodeCommit', protects: 'CodeCommit repositories' },
  connect: { name: 'Amazon Connect', protects: 'Connect data' },
  dms: { name: 'DMS', protects: 'DMS replication instance volumes' },
  dynamodb: { name: 'Amazon DynamoDB', protects: 'DynamoDB data', isPredefined },
  ebs: { name: 'EBS', protects: 'EBS volumes', via: 'ec2', usesGrants: true, isPredefined },
  ecr: { name: 'Amazon ECR', protects: 'ECR data' },
  elasticache: { name: 'ElastiCache Service', protects: 'Elasticache data' },
  elasticfilesystem: { name: 'EFS', protects: 'EFS filesystems', isPredefined },
  es: {
    name: 'OpenSearch Service',
    protects: 'Amazon OpenSearch Service (successor to Amazon Elasticsearch Service) data',
    isPredefined,
  },
  fsx: { name: 'FSx', protects: 'FSx resources' },
  glue: { name: 'Glue', protects: 'Glue data', isPredefined },
  kafka: { name: 'Kafka', protects: 'Kafka data' },
  kinesis: { name: 'Amazon Kinesis', protects: 'Kinesis data' },
  kinesisvideo: { name: 'Kinesis Video Streams', protects: 'Kinesis Video Streams data', isPredefined },
  lambda: { name: 'AWS Lambda', protects: 'Lambda functions' },
  lex: { name: 'Amazon Lex', protects: 'Lex data' },
  lightsail: { name: 'Lightsail', protects: 'Lightsail signing keys' },
  mq: { name: 'Amazon MQ', protects: 'MQ data' },
  rds: { name: 'RDS', protects: 'RDS database volumes', isPredefined },
  redshift: { name: 'RedShift', protects: 'Redshift clusters', isPredefined },
  s3: { name: 'S3', protects: 'S3 objects', isPredefined },
  secretsmanager: { name: 'AWS Secrets Manager', protects: 'Secrets Manager data' },
  ses: { name: 'SES', protects: 'SES emails' },
  sns: { name: 'SNS', protects: 'SNS data' },
  sqs: { name: 'SQS', protects: 'SQS messages' },
  ssm: { name: 'SSM', protects: 'SSM parameters', isPredefined },
  timestream: { name: 'Amazon Timestream', protects: 'Timestream data' },
  workmail: { name: 'WorkMail', protects: 'WorkMail data' },
  workspaces: { name: 'WorkSpaces', protects: 'WorkSpaces volumes' },
  xray: { name: 'X-Ray', protects: 'X-Ray data', isPredefined },
};

export interface ManagedService extends ManagedServiceInfo {
  readonly id: string;
}

/** Keyed by alias. */
const byAlias: ReadonlyMap<string, ManagedService> = new Map(
  Object.entries(services).map(([id, row]) => [`alias/aws/${id}`, { id, ...row }]),
);

/** Returns the reserved alias of a service's key. */
export const managedAlias = ({ id }: ManagedService): string => `alias/aws/${id}`;
/** Returns the service that an `alias/aws/...` name belongs to, or undefined for any other alias. */
export const managedServiceOf = (alias: string): ManagedService | undefined => byAlias.get(alias);
export const predefinedAliases: readonly string[] = [...byAlias]
  .filter(([, service]) => service.isPredefined)
  .map(([alias]) => alias);
