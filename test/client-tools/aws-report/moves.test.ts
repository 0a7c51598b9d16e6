/** A move is recommended only if AWS would accept it, and if it gives the promised level. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareReports } from '../../../src/client-tools/aws-report/evaluate/baseline.ts';
import type { AwsReport } from '../../../src/client-tools/aws-report/evaluate/report.ts';
import { everyKind } from './every-kind.ts';
import { type Answers, keyArn, refuse, reportWith } from './support.ts';

const movedKinds = ({ plan }: AwsReport) => plan.moves.map(({ kind }) => kind).sort();
const levelOf = ({ resources }: AwsReport, kind: string) =>
  resources.find((each) => each.kind === kind)?.possible;
const underKey = { Encrypted: true, KmsKeyId: keyArn('k') };

test('exactly those kinds are moved that an external key improves, and they get the promised level', async () => {
  const before = await reportWith(everyKind('AWS_KMS'));
  const copy = { SnapshotId: 'snap-one', VolumeId: 'vol-ffffffff', Encrypted: true, KmsKeyId: keyArn('own') };
  const { resources, gaps } = await reportWith({
    ...everyKind('EXTERNAL_KEY_STORE'),
    'ec2:DescribeSnapshots': { Snapshots: [copy] },
  });
  assert.deepEqual(gaps, []);
  assert.deepEqual(
    new Map(before.plan.moves.map(({ arn, becomes }) => [arn, becomes])),
    new Map(resources.flatMap(({ arn, possible }) => (possible === 'permanently' ? [] : [[arn, possible]]))),
  );
  assert.deepEqual(
    resources.flatMap(({ kind, possible }) => (possible === 'permanently' ? kind : [])).sort(),
    [
      'DynamoDB table',
      'EBS volume',
      'EFS file system',
      'EKS cluster',
      'ElastiCache group',
      'Lambda function',
      'OpenSearch domain',
      'RDS cluster',
      'RDS cluster snapshot',
      'RDS instance',
      'RDS snapshot',
      'Redshift cluster',
    ],
  );
});

test('the demo moves neither its volumes nor its databases', async () => {
  const demo = await reportWith({});
  assert.deepEqual(new Set(movedKinds(demo)), new Set(['EBS snapshot', 'Log group', 'S3 bucket']));
  assert.equal(demo.plan.moves.length, 17);
});

test('nothing is moved that AWS would refuse to move', async () => {
  const all = movedKinds(await reportWith(everyKind('AWS_KMS')));
  const logDelivery = { Effect: 'Allow', Principal: { Service: 'logging.s3.amazonaws.com' }, Action: '*' };
  const logGroup = { URI: 'http://acs.amazonaws.com/groups/s3/LogDelivery' };
  const snapshot = { SnapshotId: 's', VolumeId: 'v', StorageTier: 'archive', ...underKey };
  const vault = { BackupVaultName: 'v', Locked: true, EncryptionKeyArn: keyArn('k') };
  const disabled = { KeyManager: 'CUSTOMER', KeyState: 'Disabled', Origin: 'AWS_KMS' };
  const cases: readonly (readonly [Answers, readonly string[]])[] = [
    [{ 's3:GetBucketPolicy': { Policy: JSON.stringify({ Statement: logDelivery }) } }, ['S3 bucket']],
    [{ 's3:GetBucketAcl': { Grants: [{ Grantee: logGroup }] } }, ['S3 bucket']],
    [{ 'ec2:DescribeSnapshots': { Snapshots: [snapshot] } }, ['EBS snapshot']],
    [{ 'secretsmanager:ListSecrets': { SecretList: [{ Name: 's', OwningService: 'rds' }] } }, ['Secret']],
    [{ 'backup:ListBackupVaults': { BackupVaultList: [vault] } }, ['Backup vault', 'Recovery point']],
    [{ 'kms:DescribeKey': { KeyMetadata: disabled } }, all],
  ];
  for (const [answers, refused] of cases)
    assert.deepEqual(
      movedKinds(await reportWith({ ...everyKind('AWS_KMS'), ...answers })),
      all.filter((kind) => !refused.includes(kind)),
    );
});

test('a snapshot is not known if the volumes that may share its data key cannot be listed', async () => {
  const report = await reportWith({
    ...everyKind('EXTERNAL_KEY_STORE'),
    'ec2:DescribeVolumes': () => refuse(),
  });
  assert.deepEqual(
    [levelOf(report, 'EBS snapshot'), levelOf(report, 'S3 bucket')],
    ['not-known', 'until-revoked'],
  );
});

test('a snapshot is not known if a deleted disk may have linked it to an attached volume', async () => {
  const attached = { VolumeId: 'attached', State: 'in-use', ...underKey };
  const detached = { VolumeId: 'detached', State: 'available', ...underKey };
  for (const [Volumes, VolumeId, level] of [
    [[attached], 'deleted', 'not-known'],
    [[attached], 'vol-ffffffff', 'not-known'],
    [[{ ...attached, SnapshotId: 'deleted' }, detached], 'detached', 'not-known'],
    [[attached, detached], 'detached', 'until-revoked'],
    [[detached], 'deleted', 'until-revoked'],
    [[{ ...attached, KmsKeyId: keyArn('other') }], 'deleted', 'until-revoked'],
  ] as const) {
    const report = await reportWith({
      ...everyKind('EXTERNAL_KEY_STORE'),
      'ec2:DescribeVolumes': { Volumes },
      'ec2:DescribeSnapshots': { Snapshots: [{ SnapshotId: 's', VolumeId, ...underKey }] },
    });
    assert.equal(levelOf(report, 'EBS snapshot'), level, JSON.stringify([Volumes, VolumeId]));
  }
});

test('a baseline does not excuse a volume that has been attached since', async () => {
  const withVolume = (State: string) =>
    reportWith({
      ...everyKind('EXTERNAL_KEY_STORE'),
      'ec2:DescribeVolumes': { Volumes: [{ VolumeId: 'v', State, ...underKey }] },
    });
  const { changes } = compareReports(await withVolume('available'), await withVolume('in-use'));
  assert.deepEqual(
    changes.map(({ change, level }) => [change, level]),
    [['worse', 'permanently']],
  );
});
