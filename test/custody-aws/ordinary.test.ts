/** Ordinary states of an account are not gaps, but a denial or an outage of the same call is. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { awsSummary } from '../../src/cli/commands/custody/aws/summary.ts';
import { type AwsAccount, Recording } from '../../src/custody-aws/collect/recording.ts';
import { type AwsReport, runAwsCheck } from '../../src/custody-aws/evaluate/report.ts';
import { awsPage } from '../../src/custody-aws/render/page.ts';
import { externalPrincipalsText } from '../../src/custody-aws/render/text.ts';
import { everyKind } from './every-kind.ts';
import { type Answers, keyArn, OTHER, OWN, REGION, recordingWith, refuse, reportOf } from './support.ts';

const FAILURES = ['AccessDeniedException', 'ThrottlingException', 'InternalFailure', 'TimeoutError'];

/** Examines an account with one resource of every kind, and checks that the saved file agrees. */
async function examine(answers: Answers, account: Partial<AwsAccount> = {}): Promise<AwsReport> {
  const recording = recordingWith({ ...everyKind('EXTERNAL'), ...answers }, account.only, account);
  const report = await reportOf(recording);
  assert.deepEqual(await reportOf(Recording.parse(await recording.format())), report);
  return report;
}

const reasons = ({ gaps }: AwsReport) => gaps.map(({ reason }) => reason);
const ofKind = ({ resources }: AwsReport, kind: string) => resources.filter((each) => each.kind === kind);
const accessTo = (report: AwsReport, kind: string) =>
  ofKind(report, kind).map(({ access }) => externalPrincipalsText(access));

const secretWith = (fields: object): Answers => ({
  'secretsmanager:ListSecrets': { SecretList: [{ Name: 'one', KmsKeyId: keyArn('k'), ...fields }] },
});

test('a secret that awaits deletion stays in the report, and is not a gap', async () => {
  const DeletedDate = new Date('2026-12-20');
  const refusing = (error: string): Answers => ({ 'secretsmanager:GetResourcePolicy': () => refuse(error) });
  const deletedDuringRun = { 'secretsmanager:DescribeSecret': { Name: 'one', DeletedDate } };
  for (const state of [secretWith({ DeletedDate }), deletedDuringRun]) {
    const report = await examine({ ...state, ...refusing('InvalidRequestException') });
    assert.deepEqual([reasons(report), accessTo(report, 'Secret')], [[], ['not examined']]);
    assert.equal(runAwsCheck(report, { finding: 'public' }), 0);
    for (const error of FAILURES)
      assert.deepEqual(accessTo(await examine({ ...state, ...refusing(error) }), 'Secret'), ['not known']);
  }
  const inUse = { 'secretsmanager:DescribeSecret': { Name: 'one' }, ...refusing('InvalidRequestException') };
  assert.deepEqual(accessTo(await examine(inUse), 'Secret'), ['not known']);
});

test('a replicated secret is a gap only if a copy is in a Region that was left out', async () => {
  const [near, far] = ['eu-west-1', 'us-east-1'];
  const replicatedTo = (Region: string) => ({ Name: 'one', ReplicationStatus: [{ Region }] });
  for (const [PrimaryRegion, described, isGap] of [
    [REGION, replicatedTo(near), false],
    [near, () => refuse(), false],
    [REGION, replicatedTo(far), true],
    [REGION, () => refuse(), true],
    [far, () => refuse(), true],
  ] as const) {
    const answers = { ...secretWith({ PrimaryRegion }), 'secretsmanager:DescribeSecret': described };
    const report = await examine(answers, { only: [REGION, near] });
    assert.equal(runAwsCheck(report, { finding: 'unencrypted' }), isGap ? 4 : 0, reasons(report).join());
  }
});

test('CloudHSM has nothing in a Region where AWS does not offer it, unless it answers', async () => {
  const NO_HOST = ['ENOTFOUND', 'EAI_AGAIN', 'EPROXY'];
  const gapsIn = async (partition: string, home: string, error: string) => {
    const answers = {
      'ec2:DescribeRegions': { Regions: [{ RegionName: home }] },
      'cloudhsm:DescribeBackups': () => refuse(error),
    };
    return reasons(await examine(answers, { partition, home })).filter((each) => each.startsWith('cloudhsm'));
  };
  for (const [partition, region] of [
    ['aws-cn', 'cn-north-1'],
    ['aws-eusc', 'eusc-de-east-1'],
    ['aws', 'ap-east-2'],
    ['aws', 'ap-southeast-4'],
  ] as const) {
    // Behind a proxy or a filtering resolver, a host that does not exist gives the other two errors.
    for (const error of NO_HOST) assert.deepEqual(await gapsIn(partition, region, error), [], region);
    for (const error of FAILURES) assert.equal((await gapsIn(partition, region, error)).length, 1, error);
  }
  for (const error of NO_HOST) assert.equal((await gapsIn('aws', REGION, error)).length, 1, error);
  assert.equal((await gapsIn('aws-us-gov', 'us-gov-west-1', 'ENOTFOUND')).length, 1);
  const otherService = await examine(
    { 'eks:ListClusters': () => refuse('ENOTFOUND') },
    { partition: 'aws-cn' },
  );
  assert.ok(reasons(otherService).includes('eks:ListClusters failed with ENOTFOUND'));
});

test('the report names the Regions that it assumes to lack CloudHSM, unless a backup shows otherwise', async () => {
  const SourceRegion = 'ap-southeast-4';
  const copy = { BackupId: 'backup-1', BackupState: 'READY', SourceRegion, SourceCluster: 'cluster-1' };
  const report = await examine({
    'cloudhsm:DescribeBackups': { Backups: [copy] },
    'cloudhsm:DescribeClusters': () => refuse('EPROXY'),
  });
  assert.ok(report.neverExamined.some((each) => each.includes(SourceRegion)));
  assert.match(reasons(report).join(), /CloudHSM does not answer/);
});

const allow = (Condition?: object, AWS = '*') => ({
  Effect: 'Allow',
  Principal: { AWS },
  Action: 'sqs:*',
  Resource: '*',
  Condition,
});
const deny = (Condition: object) => ({ ...allow(Condition), Effect: 'Deny' });

async function isExternal(Statement: readonly object[], account: Partial<AwsAccount> = {}): Promise<boolean> {
  const Attributes = { Policy: JSON.stringify({ Version: '2012-10-17', Statement }) };
  const report = await examine({ 'sqs:GetQueueAttributes': { Attributes } }, account);
  return runAwsCheck(report, { finding: 'other-accounts' }) === 3;
}

test("a policy admits no external principal if it is limited to the resource's account", async () => {
  const owner = `\${aws:ResourceAccount}`;
  const same = { 'aws:PrincipalAccount': owner };
  const reversed = { 'aws:ResourceAccount': `\${aws:PrincipalAccount}` };
  for (const statements of [
    [allow({ StringEquals: same })],
    [allow({ StringEquals: reversed })],
    [allow({ StringEquals: { 'aws:SourceAccount': owner } })],
    [allow(), deny({ StringNotEquals: same })],
    [allow(), deny({ StringNotEquals: reversed })],
  ])
    assert.equal(await isExternal(statements), false, JSON.stringify(statements));
  for (const statements of [
    [allow({ StringEquals: { 'aws:PrincipalAccount': [owner, OTHER] } })],
    [allow({ StringEquals: { 'aws:ResourceAccount': owner } })],
    [allow({ StringEquals: { 'aws:ResourceAccount': [`\${aws:PrincipalAccount}`, OWN] } })],
    [allow({ StringEquals: { 'aws:PrincipalAccount': `\${aws:PrincipalAccount}` } })],
    [allow({ StringEquals: { 'aws:PrincipalTag/account': owner } })],
    [allow({ StringNotEquals: same })],
    [allow({ StringNotEquals: reversed })],
    [allow(), deny({ StringEquals: same })],
    [allow(), deny({ StringEquals: reversed })],
  ])
    assert.equal(await isExternal(statements), true, JSON.stringify(statements));
});

test('a policy admits no external principal if it is limited to the examined organization', async () => {
  const organization = 'o-own0000000';
  const own = { 'aws:PrincipalOrgID': organization };
  const paths = { 'aws:PrincipalOrgPaths': `${organization}/r-ab12/*` };
  for (const statements of [
    [allow({ StringEquals: own })],
    [allow({ StringEquals: own }, OTHER)],
    [allow({ 'ForAnyValue:StringLike': paths })],
    [allow({ StringEquals: { 'aws:SourceOrgID': organization } })],
    [allow({ StringEquals: { 'aws:PrincipalOrgID': `\${aws:ResourceOrgID}` } })],
    [allow({ StringEquals: { 'aws:ResourceOrgID': `\${aws:PrincipalOrgID}` } })],
    [allow(), deny({ StringNotEqualsIfExists: own })],
  ]) {
    assert.equal(await isExternal(statements, { organization }), false, JSON.stringify(statements));
    assert.equal(await isExternal(statements, {}), true, JSON.stringify(statements));
  }
  for (const statements of [
    [allow({ StringEquals: { 'aws:PrincipalOrgID': [organization, 'o-other00000'] } })],
    [allow({ StringLike: { 'aws:PrincipalOrgID': `${organization}*` } })],
    [allow({ StringEquals: { 'aws:ResourceOrgID': organization } })],
    [allow({ StringNotEquals: own })],
    // These two hold for a caller that is in no organization.
    [allow({ StringEqualsIfExists: own })],
    [allow({ 'ForAllValues:StringLike': paths })],
    [allow({ StringEquals: own }), allow(undefined, OTHER)],
    [allow(), deny({ StringEquals: own })],
    [allow(), deny({ 'ForAnyValue:StringNotLike': paths })],
    [allow(), deny({ StringNotEquals: { ...own, 'aws:SourceVpc': 'vpc-1' } })],
  ])
    assert.equal(await isExternal(statements, { organization }), true, JSON.stringify(statements));
});

test('a snapshot of AWS Backup counts once, also if only AWS Backup lists it', async () => {
  const point = (RecoveryPointArn: string) => ({ RecoveryPointArn, IsEncrypted: false });
  const snapshots = [
    `arn:aws:ec2:${REGION}::snapshot/snap-one`,
    `arn:aws:ec2:${REGION}::image/ami-one`,
    `arn:aws:rds:${REGION}:${OWN}:snapshot:one`,
    `arn:aws:rds:${REGION}:${OWN}:cluster-snapshot:one`,
  ];
  const others = [
    `arn:aws:backup:${REGION}:${OWN}:recovery-point:1`,
    `arn:aws:ec2:${REGION}::snapshot/snap-new`,
  ];
  const composite = { RecoveryPointArn: `${others[0]}-stack`, IsParent: true };
  const vault = {
    'backup:ListRecoveryPointsByBackupVault': {
      RecoveryPoints: [...[...snapshots, ...others].map(point), composite],
    },
  };
  const points = (report: AwsReport) => ofKind(report, 'Recovery point').map(({ arn }) => arn);
  const report = await examine(vault);
  assert.deepEqual([reasons(report), points(report)], [[], others]);
  const denied = await examine({
    ...vault,
    'ec2:DescribeSnapshots': () => refuse(),
    'rds:DescribeDBSnapshots': () => refuse(),
    'rds:DescribeDBClusterSnapshots': () => refuse(),
  });
  assert.deepEqual(points(denied), [...snapshots, ...others].sort());
});

test('a bucket without a default encryption rule has SSE-S3', async () => {
  const protectionWith = async (answer: object) => {
    const report = await examine({ 's3:GetBucketEncryption': answer });
    return [ofKind(report, 'S3 bucket')[0]?.protection, report.gaps.length];
  };
  for (const answer of [
    () => refuse('ServerSideEncryptionConfigurationNotFoundError'),
    { ServerSideEncryptionConfiguration: { Rules: [{ BucketKeyEnabled: true }] } },
  ])
    assert.deepEqual(await protectionWith(answer), ['aws-owned', 0]);
  for (const answer of [{}, ...FAILURES.map((error) => () => refuse(error))])
    assert.deepEqual(await protectionWith(answer), ['unknown', 1]);
});

test("a gateway's page in place of a bucket's settings is a gap", async () => {
  // The SDK reads any XML or HTML body with status 200 as an empty configuration.
  const encryption = await examine({ 's3:GetBucketEncryption': { ServerSideEncryptionConfiguration: {} } });
  assert.equal(runAwsCheck(encryption, { finding: 'unencrypted' }), 4);
  const replication = await examine({ 's3:GetBucketReplication': { ReplicationConfiguration: {} } });
  assert.deepEqual(accessTo(replication, 'S3 bucket'), ['not known']);
});

test('an imported key that cannot be rotated has only the material that DescribeKey shows', async () => {
  const gapsWith = async (error: string) =>
    (await examine({ 'kms:ListKeyRotations': () => refuse(error) })).gaps.length;
  assert.equal(await gapsWith('UnsupportedOperationException'), 0);
  for (const error of FAILURES) assert.equal(await gapsWith(error), 1);
});

test('a stream that is being created or deleted has no records, but one that is being updated has', async () => {
  for (const [StreamStatus, access] of [
    ['CREATING', []],
    ['DELETING', []],
    ['UPDATING', ['not known']],
  ] as const) {
    const report = await examine({
      'kinesis:DescribeStreamSummary': { StreamDescriptionSummary: { StreamStatus, EncryptionType: 'NONE' } },
      'kinesis:GetResourcePolicy': () => refuse('ResourceInUseException'),
    });
    assert.deepEqual([accessTo(report, 'Kinesis stream'), report.gaps.length], [access, access.length]);
  }
});

test('a table that has lost its key or is archived stays in the report, and is not a gap', async () => {
  for (const TableStatus of ['ARCHIVED', 'INACCESSIBLE_ENCRYPTION_CREDENTIALS']) {
    const refusing = (error: string) =>
      examine({
        'dynamodb:DescribeTable': { Table: { TableStatus } },
        'dynamodb:GetResourcePolicy': () => refuse(error),
      });
    const report = await refusing('ResourceNotFoundException');
    assert.deepEqual([reasons(report), accessTo(report, 'DynamoDB table')], [[], ['not examined']]);
    for (const error of FAILURES)
      assert.deepEqual(accessTo(await refusing(error), 'DynamoDB table'), ['not known']);
  }
});

test('if a gap hides the HSMs, it is not known whether an imported key was exported', async () => {
  const usageIn = (report: AwsReport, option: string) =>
    new RegExp(`"row">${option}<small>([^<]*)`).exec(awsPage(report))?.[1];
  const EXPORTED = 'Key exported from CloudHSM';
  assert.equal(usageIn(await examine({}), EXPORTED), 'Not found in use');
  for (const call of ['cloudhsm:DescribeBackups', 'cloudhsm:DescribeClusters', 'cloudtrail:LookupEvents']) {
    const report = await examine({ [call]: () => refuse() });
    assert.match(usageIn(report, EXPORTED) ?? '', /^Not known/, call);
    assert.equal(usageIn(report, 'CloudHSM key store'), 'Not found in use');
    assert.match(awsSummary(report, 120).join(' '), /Not known[^.]*: keys possibly exported from CloudHSM/);
  }
  const withoutTables = await examine({ 'dynamodb:ListTables': () => refuse() });
  assert.match(usageIn(withoutTables, 'CloudHSM key store') ?? '', /^Not known/);
});
