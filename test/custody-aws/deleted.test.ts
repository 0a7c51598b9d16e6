/** Something that is deleted during the run is gone, and is not a gap. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CallName } from '../../src/custody-aws/collect/calls.ts';
import { Recording } from '../../src/custody-aws/collect/recording.ts';
import { runAwsCheck } from '../../src/custody-aws/evaluate/report.ts';
import { everyKind } from './every-kind.ts';
import { keyArn, recordingWith, refuse, reportOf, reportWith } from './support.ts';

const account = everyKind('EXTERNAL');
const NOT_FOUND = 'ResourceNotFoundException';

/** The calls about one resource, with the error that AWS's models or guides give if it does not exist. */
const cases: readonly (readonly [call: CallName, error: string, ...kinds: readonly string[]])[] = [
  ['s3:GetBucketLocation', 'NoSuchBucket', 'S3 bucket'],
  ['s3:GetBucketEncryption', 'NoSuchBucket', 'S3 bucket'],
  ['s3:GetBucketPolicy', 'NoSuchBucket', 'S3 bucket'],
  ['s3:GetBucketAcl', 'NoSuchBucket', 'S3 bucket'],
  ['s3:GetBucketReplication', 'NoSuchBucket', 'S3 bucket'],
  ['ec2:DescribeSnapshotAttribute', 'InvalidSnapshot.NotFound', 'EBS snapshot'],
  ['rds:DescribeDBSnapshotAttributes', 'DBSnapshotNotFoundFault', 'RDS snapshot'],
  ['rds:DescribeDBClusterSnapshotAttributes', 'DBClusterSnapshotNotFoundFault', 'RDS cluster snapshot'],
  ['dynamodb:DescribeTable', NOT_FOUND, 'DynamoDB table'],
  ['dynamodb:GetResourcePolicy', NOT_FOUND, 'DynamoDB table'],
  ['elasticfilesystem:DescribeFileSystemPolicy', 'FileSystemNotFound', 'EFS file system'],
  ['secretsmanager:ListSecretVersionIds', NOT_FOUND, 'Secret'],
  ['secretsmanager:GetResourcePolicy', NOT_FOUND, 'Secret'],
  ['sqs:GetQueueAttributes', 'QueueDoesNotExist', 'SQS queue'],
  ['sns:GetTopicAttributes', 'NotFoundException', 'SNS topic'],
  ['kinesis:DescribeStreamSummary', NOT_FOUND, 'Kinesis stream'],
  ['backup:ListRecoveryPointsByBackupVault', NOT_FOUND, 'Backup vault', 'Recovery point'],
  ['ecr:GetRepositoryPolicy', 'RepositoryNotFoundException', 'ECR repository'],
  ['eks:DescribeCluster', NOT_FOUND, 'EKS cluster'],
  ['es:DescribeDomain', NOT_FOUND, 'OpenSearch domain'],
];

test('a resource that vanishes is left out, live and from a file, and fails no check', async () => {
  const all = (await reportWith(account)).resources.map(({ kind }) => kind);
  for (const [call, error, ...kinds] of cases) {
    const recording = recordingWith({ ...account, [call]: () => refuse(error) });
    const report = await reportOf(recording);
    assert.deepEqual([report.gaps, runAwsCheck(report, { finding: 'public' })], [[], 0], call);
    assert.deepEqual(
      report.resources.map(({ kind }) => kind),
      all.filter((kind) => !kinds.includes(kind)),
      call,
    );
    assert.deepEqual(await reportOf(Recording.parse(await recording.format())), report, call);
  }
});

test('a key that vanishes is left out, unless data is lost with it', async () => {
  const calls = ['kms:DescribeKey', 'kms:GetKeyPolicy', 'kms:ListGrants', 'kms:ListKeyRotations'] as const;
  for (const call of calls)
    for (const [id, lost] of [
      ['unused', []],
      ['k', [keyArn('k')]],
    ] as const) {
      const usual = account[call] ?? { Policy: '{}', Grants: [], Rotations: [] };
      const { gaps, keys, findings } = await reportWith({
        ...account,
        'kms:ListKeys': { Keys: ['k', 'unused'].map((each) => ({ KeyArn: keyArn(each) })) },
        [call]: ({ KeyId }: Record<string, string>) =>
          KeyId === keyArn(id) ? refuse('NotFoundException') : usual,
      });
      const atRisk = findings.filter(({ kind }) => kind === 'key-at-risk').map(({ arn }) => arn);
      assert.deepEqual([gaps, keys.length, atRisk], [[], 1 + lost.length, lost], `${call} ${id}`);
    }
});

test('the same error from a list is still a gap', async () => {
  const report = await reportWith({ ...account, 'dynamodb:ListTables': () => refuse(NOT_FOUND) });
  assert.equal(runAwsCheck(report, { finding: 'public' }), 4);
});

test('an error that may only mean "no policy" removes nothing from the report', async () => {
  const usual = await reportWith(account);
  for (const [call, error] of [
    ['kinesis:GetResourcePolicy', NOT_FOUND],
    ['cloudhsm:GetResourcePolicy', 'CloudHsmResourceNotFoundException'],
  ] as const) {
    const { resources, findings, gaps } = await reportWith({ ...account, [call]: () => refuse(error) });
    assert.deepEqual([resources, findings, gaps], [usual.resources, usual.findings, []], call);
  }
});

test('a table that is not found because it is not active stays, and may be public', async () => {
  const report = await reportWith({
    ...account,
    'dynamodb:DescribeTable': { Table: { TableStatus: 'CREATING' } },
    'dynamodb:GetResourcePolicy': () => refuse(NOT_FOUND),
  });
  assert.ok(report.resources.some(({ kind }) => kind === 'DynamoDB table'));
  assert.equal(runAwsCheck(report, { finding: 'public' }), 4);
});

test('a call that is refused or throttled removes nothing from the report', async () => {
  const { length } = (await reportWith(account)).resources;
  for (const error of ['AccessDeniedException', 'ThrottlingException', 'PermanentRedirect', 'NotFound']) {
    const aboutOne = cases.filter(([call]) => !call.startsWith('backup:'));
    const failures = Object.fromEntries(aboutOne.map(([call]) => [call, () => refuse(error)]));
    const report = await reportWith({ ...account, ...failures });
    assert.deepEqual(
      [report.resources.length, runAwsCheck(report, { finding: 'public' })],
      [length, 4],
      error,
    );
  }
});

test('a queue stays if SQS says that the caller may only lack access to it', async () => {
  const denial = new Error('The specified queue does not exist or you do not have access to it.');
  const recording = recordingWith({
    ...account,
    'sqs:GetQueueAttributes'() {
      throw Object.assign(denial, { name: 'QueueDoesNotExist' });
    },
  });
  const report = await reportOf(recording);
  assert.equal(runAwsCheck(report, { finding: 'public' }), 4);
  assert.deepEqual(await reportOf(Recording.parse(await recording.format())), report);
});
