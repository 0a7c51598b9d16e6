/** An external key store does not protect a resource whose data key AWS holds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareReports } from '../../src/custody-aws/evaluate/baseline.ts';
import type { AwsReport } from '../../src/custody-aws/evaluate/report.ts';
import { everyKind } from './every-kind.ts';
import { keyArn, refuse, reportWith } from './support.ts';

const levelOf = ({ resources }: AwsReport, kind: string) =>
  resources.find((each) => each.kind === kind)?.possible;
const underKey = { Encrypted: true, KmsKeyId: keyArn('k') };

test('under an external key, exactly the kinds whose data key AWS holds stay at "Yes, permanently"', async () => {
  const copy = { SnapshotId: 'snap-one', VolumeId: 'vol-ffffffff', Encrypted: true, KmsKeyId: keyArn('own') };
  const { resources, gaps } = await reportWith({
    ...everyKind('EXTERNAL_KEY_STORE'),
    'ec2:DescribeSnapshots': { Snapshots: [copy] },
  });
  assert.deepEqual(gaps, []);
  assert.deepEqual(
    new Set(resources.map(({ possible }) => possible)),
    new Set(['permanently', 'until-revoked']),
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
