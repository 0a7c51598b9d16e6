import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { awsSummary } from '../../src/cli/commands/custody/aws/summary.ts';
import { Recording } from '../../src/custody-aws/collect/recording.ts';
import { answerAsDemo, demoRecording } from '../../src/custody-aws/demo.ts';
import { evaluateEncryptionSetup } from '../../src/custody-aws/evaluate/encryption-setups.ts';
import { type AwsReport, runAwsCheck } from '../../src/custody-aws/evaluate/report.ts';
import { awsCsv } from '../../src/custody-aws/render/csv.ts';
import { awsPage } from '../../src/custody-aws/render/page.ts';
import {
  type Answers,
  keyArn,
  OTHER,
  REGION,
  recordingWith,
  refuse,
  refuseEachCall,
  reportOf,
  reportWith,
} from './support.ts';

const named = (report: AwsReport, name: string) =>
  report.resources.find((each) => each.name === name) ?? assert.fail(name);
const texts = (report: AwsReport, kind: string) =>
  report.findings.filter((each) => each.kind === kind).map(({ text }) => text);

/** An account with one key, and one bucket under it. */
const oneKey = (metadata: object): Answers => ({
  'kms:ListKeys': { Keys: [{ KeyArn: keyArn('k') }] },
  'kms:DescribeKey': { KeyMetadata: { KeyManager: 'CUSTOMER', KeyState: 'Enabled', ...metadata } },
  's3:ListBuckets': { Buckets: [{ Name: 'b', BucketRegion: 'eu-central-1' }] },
  's3:GetBucketEncryption': {
    ServerSideEncryptionConfiguration: {
      Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: 'k' } }],
    },
  },
  'ec2:DescribeVolumes': { Volumes: [] },
  'ec2:DescribeSnapshots': { Snapshots: [] },
  'rds:DescribeDBInstances': { DBInstances: [] },
  'logs:DescribeLogGroups': { logGroups: [] },
});

test('each protection gets its documented levels, with and without trust in the statements of AWS', () => {
  const expected = [
    ['none', 'permanently', 'permanently', 'permanently'],
    ['aws-owned', 'permanently', 'until-revoked', 'until-revoked'],
    ['aws-managed', 'permanently', 'until-revoked', 'no'],
    ['kms', 'permanently', 'until-revoked', 'no'],
    ['imported', 'permanently', 'until-revoked', 'not-known'],
    ['cloudhsm', 'permanently', 'until-revoked', 'no'],
    ['external', 'until-revoked', 'until-revoked', 'no'],
    ['in-front', 'no', 'no', 'no'],
    ['unknown', 'not-known', 'not-known', 'not-known'],
  ] as const;
  for (const [each, ...levels] of expected) {
    const { possible, ifStatementsHold } = evaluateEncryptionSetup(each);
    assert.deepEqual(
      [possible, ifStatementsHold, evaluateEncryptionSetup(each, 'stated').ifStatementsHold],
      levels,
      each,
    );
  }
  assert.equal(evaluateEncryptionSetup('kms', 'on Nitro').ifStatementsHold, 'not-known');
});

test('a disconnected key store is no better than a connected one', async () => {
  const report = await reportWith(oneKey({ Origin: 'EXTERNAL_KEY_STORE', KeyState: 'Unavailable' }));
  assert.equal(report.level, 'until-revoked');
  assert.deepEqual(texts(report, 'key-at-risk'), ['Key k is in a key store that is disconnected.']);
  assert.deepEqual(
    [runAwsCheck(report, { level: 'permanently' }), runAwsCheck(report, { level: 'until-revoked' })],
    [0, 3],
  );
});

test('a refused call is listed as a gap, and never improves an answer', async () => {
  for (const recording of [
    demoRecording(),
    recordingWith(oneKey({ Origin: 'EXTERNAL_KEY_STORE' })),
    recordingWith(oneKey({ Origin: 'EXTERNAL' })),
  ]) {
    await reportOf(recording);
    assert.ok((await refuseEachCall(await recording.format())) > 30);
  }
});

test('if a list cannot be read, "Yes, until revoked" becomes "Not known"', async () => {
  for (const answer of [() => refuse('ThrottlingException'), {}, { Volumes: 'many' }, { Volumes: [{}] }]) {
    const report = await reportWith({
      ...oneKey({ Origin: 'EXTERNAL_KEY_STORE' }),
      'ec2:DescribeVolumes': answer,
    });
    assert.equal(report.level, 'not-known');
    assert.deepEqual(
      [runAwsCheck(report, { level: 'permanently' }), runAwsCheck(report, { finding: 'unencrypted' })],
      [4, 4],
    );
  }
});

test('a new value or a missing field is not known, and is listed', async () => {
  const cases: readonly Answers[] = [
    oneKey({ Origin: 'QUANTUM' }),
    oneKey({ Origin: 'AWS_CLOUDHSM', KeyManager: undefined }),
    {
      ...oneKey({ Origin: 'AWS_KMS' }),
      's3:GetBucketEncryption': {
        ServerSideEncryptionConfiguration: {
          Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'constructor' } }],
        },
      },
    },
  ];
  for (const answers of cases) {
    const report = await reportWith(answers);
    assert.equal(named(report, 'b').possible, 'not-known');
    assert.match(report.gaps[0]?.reason ?? '', /missing or new/);
  }
});

test('encryption settings are read correctly where their flag is misleading', async () => {
  const report = await reportWith({
    'rds:DescribeDBClusters': {
      DBClusters: [
        { DBClusterIdentifier: 'aurora', StorageEncrypted: false, StorageEncryptionType: 'sse-rds' },
      ],
    },
    'backup:ListBackupVaults': {
      BackupVaultList: [{ BackupVaultName: 'vault', EncryptionKeyArn: 'alias/contracts' }],
    },
    'backup:ListRecoveryPointsByBackupVault': {
      RecoveryPoints: [{ RecoveryPointArn: 'arn:aws:point', IsEncrypted: false }],
    },
    'secretsmanager:ListSecrets': { SecretList: [{ Name: 'moved', KmsKeyId: 'alias/contracts' }] },
    'secretsmanager:ListSecretVersionIds': { Versions: [{ KmsKeyIds: ['DefaultEncryptionKey'] }] },
    'sqs:ListQueues': { QueueUrls: ['https://sqs/1/queue'] },
    'sqs:GetQueueAttributes': { Attributes: { SqsManagedSseEnabled: 'false' } },
  });
  assert.deepEqual(
    ['aurora', 'vault', 'arn:aws:point', 'moved', 'queue'].map((name) => named(report, name).protection),
    ['aws-owned', 'external', 'none', 'aws-managed', 'aws-owned'],
  );
});

test('a CloudHSM key export comes first, and names the key, the cluster, the data and the caller', async () => {
  const [first] = (await reportWith({})).findings;
  assert.equal(first?.kind, 'exported-from-cloudhsm');
  assert.match(first.text, /alias\/payroll .* cluster-demo2example/);
  assert.ok(first.data.some(({ arn }) => arn === 'arn:aws:s3:::example-payroll'));
  assert.match(
    first.evidence.join('\n'),
    /CreateHsm.*\n.*ImportKeyMaterial, by .*platform\/demo.*\n.*DeleteHsm/,
  );
});

test('one sign is enough to report a CloudHSM key export, and a key without any is reported as imported', async () => {
  const noEvents = { 'cloudtrail:LookupEvents': { Events: [] } };
  const running = {
    'cloudhsm:DescribeClusters': { Clusters: [{ ClusterId: 'cluster-demo2example', Hsms: [{}] }] },
  };
  const first = async (answers: Answers) => (await reportWith(answers)).findings[0]?.text ?? '';
  assert.match(
    await first({ ...noEvents, 'cloudhsm:DescribeClusters': { Clusters: [] } }),
    /payroll was imported within days/,
  );
  assert.match(await first(running), /payroll was imported while a short-lived HSM existed/);
  const report = await reportWith({ ...noEvents, ...running });
  assert.deepEqual(
    [texts(report, 'exported-from-cloudhsm').length, texts(report, 'imported').length],
    [0, 2],
  );
});

test('a backup is not a sign of a CloudHSM key export if its cluster runs, it is deleted, or its date is far off', async () => {
  const backup = { BackupId: 'b', CreateTimestamp: '2026-11-03T11:05:00Z' };
  for (const each of [
    { ...backup, SourceCluster: 'running', SourceRegion: 'eu-west-1' },
    { ...backup, ClusterId: 'gone', BackupState: 'DELETED' },
    { ...backup, ClusterId: 'gone', CreateTimestamp: '2020-01-01T00:00:00Z' },
    { ...backup, ClusterId: 'gone', CreateTimestamp: '2031-11-03T00:00:00Z' },
    { BackupId: 'b', ClusterId: 'gone' },
  ]) {
    const report = await reportWith({
      'cloudtrail:LookupEvents': { Events: [] },
      'cloudhsm:DescribeBackups': { Backups: [each] },
      'cloudhsm:DescribeClusters': (_, region) => ({
        Clusters: region === 'eu-west-1' ? [{ ClusterId: 'running', Hsms: [{}] }] : [],
      }),
    });
    assert.deepEqual(texts(report, 'exported-from-cloudhsm'), []);
  }
});

test('an account with only keys is not known, and its keys are still at risk', async () => {
  const report = await reportWith({
    ...oneKey({ Origin: 'AWS_KMS', KeyState: 'Disabled' }),
    's3:ListBuckets': { Buckets: [] },
  });
  assert.deepEqual(
    [runAwsCheck(report, { level: 'permanently' }), runAwsCheck(report, { finding: 'key-at-risk' })],
    [4, 3],
  );
});

test('a bucket that everybody can list or write is public, which also fails the check for other accounts', async () => {
  for (const Action of ['s3:ListBucket', 's3:PutObject']) {
    const report = await reportWith({
      ...oneKey({ Origin: 'AWS_KMS' }),
      'iam:ListRoles': { Roles: [] },
      's3:GetBucketPolicy': {
        Policy: JSON.stringify({ Statement: { Effect: 'Allow', Principal: '*', Action } }),
      },
    });
    assert.deepEqual(texts(report, 'public'), ['S3 bucket b is accessible to everybody through its policy.']);
    assert.equal(runAwsCheck(report, { finding: 'other-accounts' }), 3);
  }
});

test('a response without its field about access never gives "none found", live or from a file', async () => {
  const recording = recordingWith({
    ...oneKey({ Origin: 'AWS_KMS' }),
    's3:GetBucketAcl': { Owner: { ID: 'me' } },
  });
  assert.equal(named(await reportOf(recording), 'b').access?.isComplete, false);
  const damaged = (await recording.format()).replace('{"Volumes":[]}', '{"Volumes":"x"}');
  assert.equal(runAwsCheck(await reportOf(Recording.parse(damaged)), { finding: 'unencrypted' }), 4);
});

test('a replica in a Region that was left out makes the level not known', async () => {
  const answers = {
    ...oneKey({ Origin: 'EXTERNAL_KEY_STORE' }),
    's3:ListBuckets': {
      Buckets: [
        { Name: 'b', BucketRegion: REGION },
        { Name: 'copy', BucketRegion: 'us-east-1' },
      ],
    },
  };
  const replicated = {
    ReplicationConfiguration: { Rules: [{ Destination: { Bucket: 'arn:aws:s3:::copy' } }] },
  };
  assert.equal((await reportOf(recordingWith(answers, [REGION]))).level, 'until-revoked');
  assert.equal(
    (await reportOf(recordingWith({ ...answers, 's3:GetBucketReplication': replicated }, [REGION]))).level,
    'not-known',
  );
});

test('earlier key material that expires puts the data at risk', async () => {
  const report = await reportWith({
    ...oneKey({ Origin: 'EXTERNAL', KeySpec: 'SYMMETRIC_DEFAULT' }),
    'kms:ListKeyRotations': { Rotations: [{}, { ValidTo: new Date('2027-03-04') }] },
  });
  assert.deepEqual(texts(report, 'key-at-risk'), ['Key k expires on 2027-03-04.']);
});

test('grants, ACLs, replication and shared HSM backups are findings, and an unseen replica is a gap', async () => {
  const report = await reportWith({
    ...oneKey({
      Origin: 'AWS_KMS',
      MultiRegionConfiguration: { ReplicaKeys: [{ Arn: 'arn:aws:kms:us-east-1:1:key/k' }] },
    }),
    'kms:ListGrants': {
      Grants: [
        { GranteePrincipal: 'ec2.amazonaws.com', IssuingAccount: `arn:aws:iam::${OTHER}:root` },
        { Constraints: { SourceArn: 'arn:aws:logs:r:777788889999:x' } },
      ],
    },
    's3:GetBucketAcl': {
      Owner: { ID: 'me' },
      Grants: [
        { Grantee: { ID: 'me' } },
        { Grantee: { URI: 'http://acs/groups/global/AuthenticatedUsers' }, Permission: 'READ' },
      ],
    },
    's3:GetPublicAccessBlock': { PublicAccessBlockConfiguration: { IgnorePublicAcls: true } },
    's3:GetBucketReplication': {
      ReplicationConfiguration: { Rules: [{ Destination: { Bucket: 'arn:aws:s3:::x', Account: OTHER } }] },
    },
    'cloudhsm:DescribeBackups': { Backups: [{ BackupId: 'backup-1', BackupState: 'READY' }] },
    'cloudhsm:GetResourcePolicy': {
      Policy: JSON.stringify({
        Statement: { Effect: 'Allow', Principal: { AWS: OTHER }, Action: 'cloudhsm:DescribeBackups' },
      }),
    },
  });
  assert.deepEqual(texts(report, 'public'), []);
  assert.deepEqual(report.findings.find(({ arn }) => arn === keyArn('k'))?.evidence, [
    'It is accessible to account 777788889999 through a grant.',
  ]);
  assert.deepEqual(texts(report, 'other-accounts'), [
    `Key k is accessible to account ${OTHER} through a grant.`,
    `S3 bucket b is accessible to account ${OTHER} through replication.`,
    `HSM backup backup-1 is accessible to account ${OTHER} through its policy.`,
    `Role vendor-support is accessible to account ${OTHER} through its policy.`,
  ]);
  assert.deepEqual(
    report.gaps.map(({ reason }) => reason),
    ['A key has a replica that was not examined'],
  );
});

test('all pages are read, and a failed or endless list keeps what arrived', async () => {
  const pages = (last: () => object): Answers => ({
    'sns:GetTopicAttributes': { Attributes: { Policy: '{}' } },
    'sns:ListTopics': ({ NextToken }) =>
      NextToken ? last() : { Topics: [{ TopicArn: 'a' }], NextToken: 'more' },
  });
  for (const [last, names, reason] of [
    [() => ({ Topics: [{ TopicArn: 'b' }] }), ['a', 'b'], undefined],
    [() => refuse(), ['a'], 'sns:ListTopics failed with AccessDenied'],
    [() => ({ NextToken: 'more' }), ['a'], 'sns:ListTopics failed with EndlessPages'],
  ] as const) {
    const { resources, gaps } = await reportWith(pages(last));
    assert.deepEqual(
      resources.filter(({ kind }) => kind === 'SNS topic').map(({ name }) => name),
      names,
    );
    assert.equal(gaps.find(({ topics }) => topics.includes('data'))?.reason, reason);
  }
});

test('no call is made twice, and keys are described only by their ARN', async () => {
  const sent: string[] = [];
  await reportOf(
    new Recording(demoRecording().head, (request) => {
      sent.push(JSON.stringify(request));
      return answerAsDemo(request);
    }),
  );
  assert.equal(new Set(sent).size, sent.length);
  assert.equal(sent.filter((each) => each.includes('ListBackupVaults')).length, 1);
  for (const each of sent.filter((text) => text.includes('DescribeKey')))
    assert.match(each, /"KeyId":"arn:[^"]*:key\//);
});

test('only listed fields are kept, also of events and errors', async () => {
  const recording = recordingWith({
    'lambda:ListFunctions': {
      Functions: [
        { FunctionName: 'f', Environment: { Variables: { A: 'planted' } }, KMSKeyArn: { a: 'planted' } },
      ],
    },
    'cloudhsm:DescribeClusters': { Clusters: [{ ClusterId: 'c', PreCoPassword: 'planted' }] },
    'cloudtrail:LookupEvents': {
      Events: [{ CloudTrailEvent: '{"requestParameters":{"keyId":"kept","token":"planted"}}' }],
    },
    'sns:ListTopics': () => Promise.reject(new Error('planted')),
  });
  await reportOf(recording);
  assert.doesNotMatch(await recording.format(), /planted/);
  assert.match(await recording.format(), /"keyId":"kept"/);
});

test('the saved vector still gives the same answers', async () => {
  const text = readFileSync(join(import.meta.dirname, '../vectors/aws-recording.json'), 'utf8');
  const report = await reportOf(Recording.parse(text));
  assert.deepEqual(
    [report.level, report.resources.length, report.findings[0]?.kind],
    ['permanently', 28, 'exported-from-cloudhsm'],
  );
});

test('hostile names cannot inject into the page, the CSV or the terminal', async () => {
  const name = '=cmd|"<script>\u001b[2J\n\u202e';
  const report = await reportWith({
    'ec2:DescribeVolumes': { Volumes: [{ VolumeId: name, Encrypted: false }] },
  });
  const [page, csv, summary] = [awsPage(report), awsCsv(report), awsSummary(report, 100).join(' ')];
  assert.ok(page.includes('&lt;script&gt;') && !page.includes('<script'));
  assert.ok(csv.includes(String.raw`"'=cmd|""<script>\u001b[2J\u000a\u202e"`));
  assert.ok(summary.includes('<script>') && !summary.includes('\n'));
  for (const output of [page, csv, summary])
    assert.ok(!output.includes('\u001b') && !output.includes('\u202e'));
});
