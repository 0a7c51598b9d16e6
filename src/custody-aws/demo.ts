/**
 * A fictitious AWS account for `lockholm custody aws --demo`. It returns responses in AWS's formats, so the
 * demo report is built by the same code as a real one.
 */
import { type CallName, callRow } from './collect/calls.ts';
import { type AwsRequest, Recording } from './collect/recording.ts';

const ACCOUNT = '111122223333';
const PARTNER = '444455556666';
const REGION = 'eu-central-1';
const CLUSTER = 'cluster-demo2example';
const STORE_CLUSTER = 'cluster-demo3example';
const ROLE = `arn:aws:sts::${ACCOUNT}:assumed-role/platform/demo`;

const allow = (AWS: string, Action: string) => ({
  Effect: 'Allow',
  Principal: { AWS },
  Action,
  Resource: '*',
});
const policy = (...Statement: readonly object[]) => JSON.stringify({ Version: '2012-10-17', Statement });
const root = (account: string) => `arn:aws:iam::${account}:root`;

const keys = {
  payroll: { Origin: 'EXTERNAL', CreationDate: '2026-11-03T10:40:00Z' },
  archive: { Origin: 'EXTERNAL', CreationDate: '2026-11-20T09:00:00Z', ValidTo: '2027-02-01T00:00:00Z' },
  shop: { Origin: 'AWS_KMS' },
  legacy: { Origin: 'AWS_KMS', KeyState: 'PendingDeletion', DeletionDate: '2027-01-08T00:00:00Z' },
  contracts: { Origin: 'EXTERNAL_KEY_STORE', CustomKeyStoreId: 'cks-0demo' },
  ledger: { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: 'cks-1demo' },
};
type KeyName = keyof typeof keys;
const keyNames = Object.keys(keys) as KeyName[];
const keyId = (name: KeyName) => `00000000-0000-4000-8000-00000000000${keyNames.indexOf(name)}`;
const keyArn = (name: KeyName) => `arn:aws:kms:${REGION}:${ACCOUNT}:key/${keyId(name)}`;

const buckets: Readonly<Record<string, KeyName | undefined>> = {
  'example-payroll': 'payroll',
  'example-archive': 'archive',
  'example-contracts': 'contracts',
  'example-ledger': 'ledger',
  'example-invoices': 'shop',
  'example-exports': undefined,
  'example-logs': undefined,
};

const events: Readonly<Record<string, readonly [time: string, requestParameters: object]>> = {
  CreateHsm: ['2026-11-03T09:12:00Z', { clusterId: CLUSTER }],
  ImportKeyMaterial: ['2026-11-03T10:47:00Z', { keyId: keyId('payroll') }],
  DeleteHsm: ['2026-11-03T11:05:00Z', { clusterId: CLUSTER }],
};

const several = <T>(length: number, make: (n: number) => T): T[] =>
  Array.from({ length }, (_, index) => make(index + 1));

interface Input {
  readonly KeyId?: string;
  readonly Bucket?: string;
  readonly SnapshotId?: string;
  readonly LookupAttributes?: readonly { readonly AttributeValue: string }[];
}

function answersTo({ KeyId, Bucket = '', SnapshotId, LookupAttributes }: Input): {
  [Name in CallName]?: object;
} {
  const key = keyNames.find((name) => keyArn(name) === KeyId);
  const bucketKey = buckets[Bucket];
  const event = events[LookupAttributes?.[0]?.AttributeValue ?? ''];
  const encryption = bucketKey
    ? { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: keyArn(bucketKey) }
    : { SSEAlgorithm: 'AES256' };
  return {
    'ec2:DescribeRegions': { Regions: [{ RegionName: REGION }] },
    'kms:ListKeys': { Keys: keyNames.map((name) => ({ KeyArn: keyArn(name) })) },
    'kms:ListAliases': {
      Aliases: keyNames.map((name) => ({ AliasName: `alias/${name}`, TargetKeyId: keyId(name) })),
    },
    'kms:DescribeKey': {
      KeyMetadata: { KeyManager: 'CUSTOMER', KeyState: 'Enabled', ...(key && keys[key]) },
    },
    'kms:GetKeyPolicy': {
      Policy: policy(
        allow(root(ACCOUNT), 'kms:*'),
        ...(key === 'shop' ? [allow(root(PARTNER), 'kms:Decrypt')] : []),
      ),
    },
    'kms:DescribeCustomKeyStores': {
      CustomKeyStores: [
        { CustomKeyStoreId: 'cks-0demo', CustomKeyStoreName: 'head-office', ConnectionState: 'CONNECTED' },
        { CustomKeyStoreId: 'cks-1demo', CustomKeyStoreName: 'finance', ConnectionState: 'CONNECTED' },
      ],
    },
    'cloudhsm:DescribeClusters': {
      Clusters: [
        { ClusterId: CLUSTER, State: 'ACTIVE', Hsms: [] },
        { ClusterId: STORE_CLUSTER, State: 'ACTIVE', Hsms: several(2, (n) => ({ HsmId: `hsm-demo${n}` })) },
      ],
    },
    'cloudhsm:DescribeBackups': {
      Backups: [
        { BackupId: 'backup-demo2example', ClusterId: CLUSTER, CreateTimestamp: '2026-11-03T11:05:00Z' },
      ],
    },
    'cloudtrail:LookupEvents': {
      Events: [
        {
          EventTime: event?.[0],
          CloudTrailEvent: { userIdentity: { arn: ROLE }, requestParameters: event?.[1] },
        },
      ],
    },
    'iam:ListRoles': {
      Roles: [
        {
          RoleName: 'vendor-support',
          Arn: `arn:aws:iam::${ACCOUNT}:role/vendor-support`,
          AssumeRolePolicyDocument: policy(allow(root(PARTNER), 'sts:AssumeRole')),
        },
      ],
    },
    's3:ListBuckets': { Buckets: Object.keys(buckets).map((Name) => ({ Name, BucketRegion: REGION })) },
    's3:GetBucketEncryption': {
      ServerSideEncryptionConfiguration: { Rules: [{ ApplyServerSideEncryptionByDefault: encryption }] },
    },
    'ec2:DescribeVolumes': {
      Volumes: several(8, (n) => ({
        VolumeId: `vol-0demo${n}`,
        State: 'in-use',
        Encrypted: n > 2,
        KmsKeyId: keyArn(n > 3 ? 'shop' : 'legacy'),
      })),
    },
    'ec2:DescribeSnapshots': {
      Snapshots: several(5, (n) => ({
        SnapshotId: `snap-0demo${n}`,
        VolumeId: `vol-0deleted${n}`,
        Encrypted: n > 1,
        KmsKeyId: 'alias/aws/ebs',
      })),
    },
    'ec2:DescribeSnapshotAttribute': {
      CreateVolumePermissions: SnapshotId === 'snap-0demo1' ? [{ Group: 'all' }] : [],
    },
    'rds:DescribeDBInstances': {
      DBInstances: [
        { DBInstanceIdentifier: 'salaries', StorageEncrypted: true, KmsKeyId: keyArn('payroll') },
        { DBInstanceIdentifier: 'customers', StorageEncrypted: true, KmsKeyId: keyArn('contracts') },
        {
          DBInstanceIdentifier: 'reporting',
          StorageEncrypted: true,
          KmsKeyId: `arn:aws:kms:${REGION}:${PARTNER}:key/demo`,
        },
      ],
    },
    'logs:DescribeLogGroups': { logGroups: several(6, (n) => ({ logGroupName: `/shop/service-${n}` })) },
  };
}

/**
 * Returns the response to a call for which the demo has no data: empty lists, or the call's "not found"
 * error.
 */
function emptyAnswer(call: CallName): object {
  const { keep, absent } = callRow(call);
  if (absent) throw Object.assign(new Error(absent), { name: absent });
  return Object.fromEntries(Object.keys(keep).map((name) => [name, []]));
}

export async function answerAsDemo({ call, input }: AwsRequest): Promise<object> {
  if ('KeyId' in input && String(input.KeyId).includes(PARTNER))
    throw Object.assign(new Error('The key belongs to the partner.'), { name: 'AccessDeniedException' });
  return answersTo(input)[call] ?? emptyAnswer(call);
}

export const demoRecording = (): Recording =>
  new Recording(
    {
      at: '2026-12-21T09:00:00.000Z',
      isDemo: true,
      accounts: [{ id: ACCOUNT, partition: 'aws', home: REGION, only: [] }],
    },
    answerAsDemo,
  );
