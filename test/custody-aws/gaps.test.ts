/** One cause is one gap, and spoils only the checks that depend on it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { awsSummary } from '../../src/cli/commands/custody/aws/summary.ts';
import { callRow } from '../../src/custody-aws/collect/calls.ts';
import { type AwsRequest, Recording } from '../../src/custody-aws/collect/recording.ts';
import { type AccountSurvey, checkRegions, surveyAccount } from '../../src/custody-aws/collect/survey.ts';
import { findingKinds } from '../../src/custody-aws/evaluate/findings.ts';
import { type AwsReport, buildAwsReport, runAwsCheck } from '../../src/custody-aws/evaluate/report.ts';
import { keyArn, OTHER, OWN, REGION, refuse, refuseEachCall, reportOf } from './support.ts';

const FAR = 'ap-south-1';
const FOREIGN_KEY = `arn:aws:kms:${REGION}:${OTHER}:key/theirs`;

/** Returns undefined to leave a request to the default. */
type Answer = (request: AwsRequest & { input: { KeyId?: string } }) => object | undefined | false;

const metadata = (Origin: string, KeyManager = 'CUSTOMER') => ({
  KeyMetadata: { Origin, KeyManager, KeyState: 'Enabled', KeySpec: 'SYMMETRIC_DEFAULT' },
});

/** By default, the first account has the external key `xks`, and one detached volume under it. */
function answerByDefault({ call, account, region }: AwsRequest): object {
  const hasData = account === OWN && region === REGION;
  if (call === 'ec2:DescribeRegions') return { Regions: [{ RegionName: REGION }, { RegionName: FAR }] };
  if (call === 'kms:DescribeKey') return metadata('EXTERNAL_KEY_STORE');
  if (call === 'kms:GetKeyPolicy') return { Policy: '{"Statement":[]}' };
  if (call === 'kms:ListKeys' && hasData) return { Keys: [{ KeyArn: keyArn('xks') }] };
  if (call === 'ec2:DescribeVolumes' && hasData)
    return { Volumes: [{ VolumeId: 'vol-1', State: 'available', Encrypted: true, KmsKeyId: keyArn('xks') }] };
  const { keep, absent } = callRow(call);
  return absent ? refuse(absent) : Object.fromEntries(Object.keys(keep).map((name) => [name, []]));
}

/** Examines the accounts one after the other, as a live run does, and checks that the saved file agrees. */
async function examine(answer: Answer, ids = [OWN], only: readonly string[] = []) {
  const sent: AwsRequest[] = [];
  const accounts = ids.map((id) => ({ id, partition: 'aws', home: REGION, only }));
  const head = { at: '2026-12-21T09:00:00.000Z', isDemo: false, accounts };
  const recording = new Recording(head, async (request) => {
    sent.push(request);
    return answer(request) || answerByDefault(request);
  });
  await checkRegions(recording);
  const surveys: AccountSurvey[] = [];
  for (const account of accounts) surveys.push(await surveyAccount(recording, account));
  const report = buildAwsReport(head, surveys);
  const saved = await recording.format();
  assert.deepEqual(await reportOf(Recording.parse(saved)), report);
  return { report, sent, saved };
}

const reasons = ({ gaps }: AwsReport) => gaps.map(({ reason }) => reason);

/** Returns the exit codes of the checks that do not pass. */
function failing(report: AwsReport): Record<string, number> {
  const codes = [
    ['permanently', runAwsCheck(report, { level: 'permanently' })],
    ...findingKinds.map((finding) => [finding, runAwsCheck(report, { finding })]),
  ];
  return Object.fromEntries(codes.filter(([, code]) => code !== 0));
}

const snapshotsUnder =
  (...keys: readonly string[]): Answer =>
  ({ call, account, region }) =>
    call === 'ec2:DescribeSnapshots' &&
    account === OWN &&
    region === REGION && {
      Snapshots: keys.map((KmsKeyId, n) => ({ SnapshotId: `snap-${n}`, Encrypted: true, KmsKeyId })),
    };

const withKey =
  (arn: string, describe: Answer): Answer =>
  (request) =>
    request.call === 'kms:DescribeKey' && request.input.KeyId === arn
      ? describe(request)
      : snapshotsUnder(arn, arn)(request);

test('snapshots under a deleted key are lost data, and no gap', async () => {
  const { report, saved } = await examine(withKey(keyArn('gone'), () => refuse('NotFoundException')));
  assert.deepEqual([reasons(report), failing(report)], [[], { 'key-at-risk': 3 }]);
  assert.match(
    report.findings[0]?.text ?? '',
    /^Key gone does not exist any more, so the data under it is lost/,
  );
  assert.equal(report.findings[0]?.data.length, 2);
  await refuseEachCall(saved);
});

test('a bucket whose default key is deleted may have older objects, so it does not pass as lost', async () => {
  const byDefault = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: keyArn('gone') };
  const { report } = await examine(({ call, input }) => {
    if (call === 's3:ListBuckets') return { Buckets: [{ Name: 'b', BucketRegion: REGION }] };
    if (call === 's3:GetBucketEncryption')
      return {
        ServerSideEncryptionConfiguration: { Rules: [{ ApplyServerSideEncryptionByDefault: byDefault }] },
      };
    return input.KeyId === keyArn('gone') && refuse('NotFoundException');
  });
  assert.deepEqual(failing(report), { permanently: 4, 'key-at-risk': 3 });
});

test('data under a deleted multi-Region key is not lost while a replica remains', async () => {
  const gone = keyArn('mrk-1');
  const replica = gone.replace(REGION, FAR);
  const { report } = await examine((request) => {
    const { call, region, input } = request;
    if (call === 'kms:ListKeys' && region === FAR) return { Keys: [{ KeyArn: replica }] };
    if (call === 'kms:DescribeKey' && input.KeyId === replica) return metadata('AWS_KMS');
    return withKey(gone, () => refuse('NotFoundException'))(request);
  });
  assert.deepEqual(failing(report), { permanently: 3, 'key-at-risk': 3 });
  assert.equal(report.findings[0]?.text, `Key mrk-1 is deleted, but its replica in ${FAR} can restore it.`);
});

test('only the account of a key can say that it is deleted', async () => {
  const answer = withKey(FOREIGN_KEY, () => refuse('NotFoundException'));
  assert.equal(failing((await examine(answer)).report)['key-at-risk'], 4);
  const { report, sent } = await examine(answer, [OWN, OTHER]);
  assert.deepEqual(failing(report), { 'key-at-risk': 3 });
  assert.ok(
    sent.every(({ account, input }) => account === OTHER || !JSON.stringify(input).includes('theirs')),
  );
});

test("another account's key is described once, and counts if it is imported", async () => {
  for (const arn of [FOREIGN_KEY, FOREIGN_KEY.replace(':key/', ':alias/')]) {
    const { report, sent, saved } = await examine(withKey(arn, () => metadata('EXTERNAL')));
    assert.deepEqual([reasons(report), failing(report)], [[], { permanently: 3, imported: 3 }]);
    assert.equal(sent.filter(({ input }) => JSON.stringify(input).includes(arn)).length, 1);
    await refuseEachCall(saved);
  }
});

test('a key that its owner hides is one gap, which does not spoil the checks of access', async () => {
  const { report } = await examine(withKey(FOREIGN_KEY, () => refuse('AccessDeniedException')));
  assert.match(reasons(report).join('\n'), /^kms:DescribeKey .* another account: ask its owner[^\n]*$/);
  assert.deepEqual(failing(report), {
    permanently: 4,
    'exported-from-cloudhsm': 4,
    imported: 4,
    'key-at-risk': 4,
  });
});

test("a key's name cannot create a key of AWS, or choose the host of a request", async () => {
  const names = [
    FOREIGN_KEY.replace('key/theirs', 'alias/aws/ebs'),
    FOREIGN_KEY.replace(REGION, 'example.com/'),
  ];
  const { sent } = await examine(snapshotsUnder(...names));
  assert.deepEqual(
    sent.filter(({ call }) => call === 'kms:DescribeKey').map(({ input }) => input),
    [{ KeyId: keyArn('xks') }],
  );
});

test('a Region that a service control policy denies is one gap, which names the cause and the flag', async () => {
  const denied = ({ call }: AwsRequest): never => {
    // Some services do not say why they refuse.
    if (call.startsWith('ec2:')) refuse('UnauthorizedOperation');
    const message = `User: a is not authorized to perform: ${call} with an explicit deny in a service control policy`;
    throw Object.assign(new Error(message), { name: 'AccessDeniedException' });
  };
  for (const exempt of ['none:', 'kms:']) {
    const answer: Answer = (request) =>
      request.region === FAR && !request.call.startsWith(exempt) && denied(request);
    const { report } = await examine(answer);
    assert.deepEqual(reasons(report), [
      'A service control policy denies the Region: name the allowed ones with --region',
    ]);
    assert.match(awsSummary(report, 120).join(' '), /1 gap\b.*ap-south-1.*--region/);
    assert.equal(Object.keys(failing(report)).length, 1 + findingKinds.length);
    assert.deepEqual(failing((await examine(answer, [OWN], [REGION])).report), {});
  }
});

test('a Region that does not answer gets one probe for all accounts, even if it has buckets', async () => {
  const { report, sent } = await examine(
    ({ region, call, account }) =>
      region === FAR
        ? refuse('TimeoutError')
        : call === 's3:ListBuckets' && { Buckets: [{ Name: `of-${account}`, BucketRegion: FAR }] },
    [OWN, OTHER],
  );
  assert.equal(sent.filter(({ region }) => region === FAR).length, 1);
  assert.deepEqual(
    report.gaps.map(({ account }) => account),
    [OWN, OTHER],
  );
  assert.match(awsSummary(report, 120).join(' '), /1 gap\b.*ap-south-1.*does not answer \(TimeoutError\)/);
  assert.deepEqual(Object.values(failing(report)), [4, ...findingKinds.map(() => 4)]);
});

test('a refused call is one gap, and spoils only the checks that depend on it', async () => {
  for (const [refused, spoiled] of [
    ['kms:ListAliases', []],
    ['cloudtrail:LookupEvents', []],
    ['cloudhsm:DescribeBackups', ['other-accounts']],
    ['kms:GetKeyPolicy', ['public', 'other-accounts']],
    ['kms:DescribeKey', ['permanently', 'exported-from-cloudhsm', 'imported', 'key-at-risk']],
    ['kms:ListKeys', ['exported-from-cloudhsm', 'imported', 'public', 'other-accounts', 'key-at-risk']],
    ['ec2:DescribeRegions', ['permanently', ...findingKinds]],
  ] as const) {
    const { report } = await examine(({ call, region }) => call === refused && region === REGION && refuse());
    assert.equal(report.gaps.length, 1, refused);
    assert.deepEqual(Object.keys(failing(report)).sort(), [...spoiled].sort(), refused);
  }
});

test('resources that name aliases add no gap if the aliases cannot be listed', async () => {
  const { report } = await examine((request) =>
    request.call === 'kms:ListAliases' ? refuse() : snapshotsUnder('alias/a', 'alias/b')(request),
  );
  assert.deepEqual(reasons(report), ['kms:ListAliases failed with AccessDenied']);
  assert.equal(failing(report).imported, 4);
});

test('a chosen Region need not be enabled in every account', async () => {
  const answer: Answer = ({ call, account }) =>
    call === 'ec2:DescribeRegions' && account === OTHER && { Regions: [{ RegionName: REGION }] };
  const { report } = await examine(answer, [OWN, OTHER], [REGION, FAR]);
  assert.deepEqual([report.gaps, report.accounts.map(({ regions }) => regions.length)], [[], [2, 1]]);
  await assert.rejects(examine(answer, [OWN, OTHER], [REGION, 'eu-wset-1']), /have no Region eu-wset-1/);
});

test('no call asks with whom a snapshot is shared if AWS manages its key', async () => {
  const under = [keyArn('of-aws'), keyArn('xks')].map((KmsKeyId, n) => ({
    SnapshotId: `s${n}`,
    DBSnapshotIdentifier: `s${n}`,
    DBClusterSnapshotIdentifier: `s${n}`,
    Encrypted: true,
    StorageEncrypted: true,
    KmsKeyId,
  }));
  const { sent } = await examine(({ call, input, region }) => {
    if (call === 'kms:DescribeKey' && input.KeyId === keyArn('of-aws')) return metadata('AWS_KMS', 'AWS');
    return (
      call.endsWith('Snapshots') &&
      region === REGION && { Snapshots: under, DBSnapshots: under, DBClusterSnapshots: under }
    );
  });
  const asked = sent.filter(({ call }) => call.includes('SnapshotAttribute'));
  assert.deepEqual(
    asked.map(({ input }) => Object.values(input)[0]),
    ['s1', 's1', 's1'],
  );
});

test('a Region in which most calls are denied is one gap, which points to the needed policy', async () => {
  const { report } = await examine(({ region }) => region === FAR && refuse());
  assert.deepEqual(reasons(report), [
    'Most calls are denied: allow those of --print-policy, or name the allowed Regions with --region',
  ]);
});
