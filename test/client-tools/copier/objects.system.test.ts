/** The copy of a bucket's versions. One server is both sides: each test copies one bucket into another. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { type PutObjectCommandInput, S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { Failure } from '../../../src/cli/terminal/failure.ts';
import type { CopyJob, Problem } from '../../../src/client-tools/copier/contract.ts';
import { compareBucket } from '../../../src/client-tools/copier/objects/compare.ts';
import { copyBucket } from '../../../src/client-tools/copier/objects/copy.ts';
import { surveyBucket } from '../../../src/client-tools/copier/objects/survey.ts';
import { startFaultyProxy } from '../../support/faulty-proxy.ts';
import { copyJob, describeBucket, endpointOf } from '../../support/migration.ts';
import { startServer } from '../../support/server.ts';
import { readCredentials } from '../../system/clients/environment.ts';

const server = await startServer({ args: ['--s3-customer-keys=http'] });
const proxy = await startFaultyProxy(server.endpoint);
after(() => Promise.all([proxy.stop(), server.stop()]));
const store = { endpoint: server.endpoint, credentials: readCredentials(server.credentialsFile) };
const throughProxy = endpointOf({ ...store, endpoint: proxy.endpoint });
const settings = { ...store, region: 'us-east-1' };
const s3 = new S3({ ...settings, forcePathStyle: true });
const { Account: toAccount = '' } = await new STS(settings).getCallerIdentity();
const inDays = (days: number) => new Date(Math.floor(Date.now() / 1000 + days * 86_400) * 1000);
const summary = (problems: readonly Problem[]) =>
  problems.map(({ cause, subject }) => `${cause} ${subject.split('/').slice(3).join('/')}`.trim()).sort();

let buckets = 0;
async function newPair(kind: 'plain' | 'versioned' | 'locked') {
  const [bucket, toBucket] = [`from-${++buckets}`, `to-${buckets}`];
  for (const Bucket of [bucket, toBucket]) {
    await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: kind === 'locked' });
    if (kind === 'versioned')
      await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  }
  const run = async <T>(work: (job: CopyJob) => Promise<T>, more: Partial<CopyJob> = {}) => {
    const { job, problems } = copyJob(store, store, {
      bucket,
      toBucket,
      toAccount,
      maxDeletions: 100,
      ...more,
    });
    return { result: await work(job), problems: summary(problems) };
  };
  return {
    bucket,
    toBucket,
    run,
    put: (Key: string, Body: string | Buffer, more: Partial<PutObjectCommandInput> = {}) =>
      s3.putObject({ Bucket: bucket, Key, Body, ...more }),
    /** Copies, and returns the number of versions and markers. Fails on any problem. */
    async copy(more: Partial<CopyJob> = {}) {
      const { result, problems } = await run(copyBucket, more);
      assert.deepEqual(problems, []);
      return result.versions + result.markers;
    },
    assertSame: async () =>
      assert.deepEqual(await describeBucket(s3, toBucket), await describeBucket(s3, bucket)),
  };
}

test('versions, delete markers, dates, metadata, tags, locks and keys arrive, and only once', async () => {
  const { bucket, put, copy, run, assertSame } = await newPair('locked');
  const { KeyMetadata } = await new KMS(settings).createKey({});
  await put('report', 'one', { Tagging: 'a%20b=c%2Bd&e=', Metadata: { owner: '=?UTF-8?Q?J=C3=BCrgen?=' } });
  await s3.deleteObject({ Bucket: bucket, Key: 'report' });
  await put('report', 'two', { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: inDays(2) });
  await put('report', '', { ObjectLockLegalHoldStatus: 'ON', StorageClass: 'STANDARD_IA' });
  await put('secret', randomBytes(600_000), {
    ServerSideEncryption: 'aws:kms',
    SSEKMSKeyId: KeyMetadata?.Arn,
  });
  await put('page', gzipSync('text'), {
    ContentEncoding: 'gzip',
    ContentType: 'text/html',
    CacheControl: 'no-cache',
  });
  const odd = ['a//b', 'a b+c%2F&?#', 'line\nend\u0001', "ü/(*)!'", '\uffee', '\u{1f511}', 'folder/'];
  for (const key of odd) await put(key, key);

  const totals = (await run(surveyBucket)).result;
  assert.deepEqual([totals.toCopy.versions, totals.toCopy.markers], [12, 1]);
  assert.equal(await copy(), 13);
  await assertSame();
  assert.equal(await copy(), 0);
  assert.deepEqual((await run(surveyBucket)).result, {
    ...totals,
    copies: 13,
    toCopy: { versions: 0, markers: 0, bytes: 0, archived: 0 },
  });
  const pairs: string[] = [];
  const { problems } = await run((job) => compareBucket(job, (key) => pairs.push(key)));
  assert.deepEqual([problems, pairs.length], [[], 13]);
});

test('two runs at once copy each version once', async () => {
  const { put, copy, assertSame } = await newPair('versioned');
  for (let i = 0; i < 12; i++) await put(`key-${i % 2}`, `content ${i}`);
  const [first, second] = await Promise.all([copy(), copy()]);
  assert.equal(first + second, 12);
  await assertSame();
});

test('deletions at the source are mirrored, a deleted copy returns, and what was written here stays', async () => {
  const { bucket, toBucket, put, copy, run } = await newPair('versioned');
  for (const key of ['erased', 'gone', 'undeleted', 'written']) await put(key, 'old');
  const doomed = [
    { Key: 'gone', VersionId: (await put('gone', 'newer')).VersionId },
    { Key: 'undeleted', VersionId: (await s3.deleteObject({ Bucket: bucket, Key: 'undeleted' })).VersionId },
  ];
  const ids = new Map<string, string>();
  await copy({ onCopied: ({ key, version }) => ids.set(key, version) });
  await s3.deleteObject({ Bucket: toBucket, Key: 'erased', VersionId: ids.get('erased') });
  await s3.deleteObjects({ Bucket: bucket, Delete: { Objects: doomed } });
  for (const Key of ['written', 'ours']) await s3.putObject({ Bucket: toBucket, Key, Body: 'ours' });
  for (const key of ['written', 'gone']) await put(key, 'theirs');

  assert.equal((await run(surveyBucket)).result.toDelete, 2);
  assert.deepEqual((await run(copyBucket, { maxDeletions: 0 })).problems, [
    'changed-here written',
    'deletion-waits gone',
    'deletion-waits undeleted',
  ]);
  assert.equal((await run(copyBucket, { source: 'other' })).result.deleted, 0);
  assert.equal((await run(copyBucket)).result.deleted, 2);
  assert.deepEqual(
    (await describeBucket(s3, toBucket)).map(({ key, content }) => `${key}: ${content}`),
    [
      'erased: old',
      'gone: theirs',
      'gone: old',
      'ours: ours',
      'undeleted: old',
      'written: ours',
      'written: old',
    ],
  );
  assert.deepEqual((await run(compareBucket)).problems, [
    'changed-here ours',
    'changed-here written',
    'not-copied written',
  ]);
});

test('without versioning, overwrites and deletions follow, and a run without changes only lists', async (t) => {
  const { bucket, put, copy, assertSame } = await newPair('plain');
  for (const key of ['a', 'lock']) await put(key, 'old');
  await copy();
  await put('a', 'new');
  await s3.deleteObject({ Bucket: bucket, Key: 'lock' });
  assert.equal(await copy(), 1);
  await assertSame();
  await put('lock', 'old');
  assert.equal(await copy(), 1);

  const paths = new Set<string | undefined>();
  proxy.choose = ({ url }) => void paths.add(url?.split('?')[0]?.split('/')[2] || undefined);
  t.after(() => {
    proxy.choose = () => undefined;
  });
  assert.equal(await copy({ from: throughProxy, to: throughProxy }), 0);
  assert.deepEqual([...paths], [undefined]);
});

test('tags and locks are updated on request, and a locked copy is never deleted', async () => {
  const { bucket: Bucket, toBucket, put, copy, run, assertSame } = await newPair('locked');
  const lock = { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: inDays(1) } as const;
  for (const key of ['longer', 'held', 'retagged', 'untagged'])
    await put(key, 'x', { Tagging: 'a=1', ...lock });
  const { VersionId } = await put('bypassed', 'x', lock);
  await copy();
  const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: inDays(2) } as const;
  await s3.putObjectRetention({ Bucket, Key: 'longer', Retention });
  await s3.putObjectLegalHold({ Bucket, Key: 'held', LegalHold: { Status: 'ON' } });
  await s3.putObjectTagging({ Bucket, Key: 'retagged', Tagging: { TagSet: [{ Key: 'a b', Value: 'c=d' }] } });
  await s3.deleteObjectTagging({ Bucket, Key: 'untagged' });
  await copy({ details: { tags: true, locks: true, acls: true, encryption: false } });
  await assertSame();

  const heldHere = { Bucket: toBucket, Key: 'longer' };
  await s3.putObjectLegalHold({ ...heldHere, LegalHold: { Status: 'ON' } });
  const { problems } = await run(copyBucket, {
    details: { tags: false, locks: true, acls: false, encryption: false },
  });
  assert.deepEqual(problems, ['held-here longer']);
  assert.equal((await s3.getObjectLegalHold(heldHere)).LegalHold?.Status, 'ON');

  await s3.deleteObject({ Bucket, Key: 'bypassed', VersionId, BypassGovernanceRetention: true });
  assert.deepEqual((await run(copyBucket)).problems, ['locked-here bypassed']);
  await s3.headObject({ Bucket: toBucket, Key: 'bypassed' });
});

test("a version under a customer's key is listed", async () => {
  const { bucket, put, run } = await newPair('plain');
  const Rules = [{ BlockedEncryptionTypes: { EncryptionType: ['NONE' as const] } }];
  await s3.putBucketEncryption({ Bucket: bucket, ServerSideEncryptionConfiguration: { Rules } });
  await put('a', 'x', { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) });
  assert.deepEqual((await run(copyBucket)).problems, ['customer-key a']);
});

test('a lack of space ends the run with one error, and the next run finishes', async (t) => {
  const { put, copy, run, assertSame } = await newPair('versioned');
  await put('large', randomBytes(2 * 1024 ** 2));
  await put('small', 'x');
  const setLimit = (limit = {}) =>
    callOperator(server.data, 'SetStorageLimit', { AccountId: toAccount, ...limit });
  t.after(() => setLimit());
  await setLimit({ Limit: 1 });
  const scanner = { limit: 1, scan: async () => false };
  for (const more of [{ prefix: 'large' }, { prefix: 'small' }, { scanner }])
    await assert.rejects(run(copyBucket, more), /no space left/);
  await setLimit();
  assert.equal(await copy(), 2);
  await assertSame();
});

test('a version that cannot come stops its key, and no other', async () => {
  const { toBucket, put, copy, run, assertSame } = await newPair('versioned');
  await put('a', 'first');
  await put('a', 'second', { ServerSideEncryption: 'aws:kms' });
  await put('a', 'third');
  await put('b', 'other');
  assert.deepEqual((await run(copyBucket, { keyFor: () => undefined })).problems, ['key-missing a']);
  assert.deepEqual(
    (await describeBucket(s3, toBucket)).map(({ content }) => content),
    ['first', 'other'],
  );
  assert.equal(await copy({ keyFor: () => 'aws/s3' }), 2);
  await assertSame();
});

test("nothing is written to a bucket that would lose versions, or to another account's", async () => {
  const { put, run } = await newPair('versioned');
  await put('a', 'x');
  const { toBucket } = await newPair('plain');
  assert.deepEqual((await run(copyBucket, { toBucket })).problems, ['not-versioned a']);
  assert.deepEqual((await run(copyBucket, { toAccount: '999999999999' })).problems, ['refused-here']);
  assert.equal((await run(surveyBucket, { toBucket: 'not-yet' })).result.toCopy.versions, 1);
});

test('a reader who may not see locks or tags does not copy versions without them', async () => {
  const { put, run } = await newPair('locked');
  await put('a', 'x', { ObjectLockLegalHoldStatus: 'ON', Tagging: 'a=b' });
  const iam = new IAM(settings);
  const UserName = 'reader';
  await iam.createUser({ UserName });
  const { AccessKeyId = '', SecretAccessKey = '' } =
    (await iam.createAccessKey({ UserName })).AccessKey ?? {};
  const from = endpointOf({
    ...store,
    credentials: { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey },
  });
  for (const denied of [
    's3:GetObjectLegalHold',
    's3:GetObjectRetention',
    's3:GetObject*Tagging',
    's3:PutObject',
  ]) {
    const Statement = [
      { Effect: 'Allow', Action: ['s3:Get*', 's3:List*'], Resource: '*' },
      { Effect: 'Deny', Action: denied, Resource: '*' },
    ];
    await iam.putUserPolicy({
      UserName,
      PolicyName: 'read',
      PolicyDocument: JSON.stringify({ Version: '2012-10-17', Statement }),
    });
    const { result, problems } = await run(copyBucket, { from });
    assert.deepEqual(
      [result.versions, problems],
      denied === 's3:PutObject' ? [1, []] : [0, ['refused a']],
      denied,
    );
  }
});

test('cut bodies and lost replies neither damage nor duplicate a version', async () => {
  const { put, copy, assertSame } = await newPair('versioned');
  for (const size of [10, 700_000, 20]) await put('a', randomBytes(size));
  const faults = { GET: ['cut', undefined, 'cut'], PUT: ['lose', 'cut-request', 'fail'] } as const;
  const counts = { GET: 0, PUT: 0 };
  proxy.choose = ({ method, url }) =>
    (method === 'GET' || method === 'PUT') && /^\/[\w-]+\/a(?:\?versionId=[^&]+)?$/.test(url ?? '')
      ? faults[method][counts[method]++]
      : undefined;
  await copy({ from: throughProxy, to: throughProxy });
  assert.equal(proxy.faults.length, 5);
  await assertSame();
});

test('a large version is copied in parts, and one without a digest gets a checksum', async () => {
  const { bucket, toBucket, put, run, assertSame } = await newPair('locked');
  const partBytes = 5 * 1024 ** 2;
  await put('large', randomBytes(partBytes + 1), { ObjectLockLegalHoldStatus: 'ON', Tagging: 'a=b' });
  const upload = { Bucket: bucket, Key: 'joined', ChecksumAlgorithm: 'SHA256' } as const;
  const { UploadId } = await s3.createMultipartUpload(upload);
  const { ETag, ChecksumSHA256 } = await s3.uploadPart({ ...upload, UploadId, PartNumber: 1, Body: 'part' });
  await s3.completeMultipartUpload({
    ...upload,
    UploadId,
    MultipartUpload: { Parts: [{ PartNumber: 1, ETag, ChecksumSHA256 }] },
  });
  assert.deepEqual((await run((job) => copyBucket(job, { maxPutBytes: partBytes, partBytes }))).problems, []);
  await assertSame();
  assert.match((await s3.headObject({ Bucket: toBucket, Key: 'large' })).ETag ?? '', /-2"$/);
});

test('a refused upload of a large version is one problem, and an invalid login ends the run', async () => {
  const { toBucket, put, run } = await newPair('plain');
  await put('a', randomBytes(6 * 1024 ** 2));
  const Statement = [
    { Effect: 'Deny', Principal: '*', Action: 's3:PutObject', Resource: `arn:aws:s3:::${toBucket}/*` },
  ];
  await s3.putBucketPolicy({
    Bucket: toBucket,
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  assert.deepEqual((await run(copyBucket)).problems, ['refused-here a']);
  const from = endpointOf({
    ...store,
    credentials: { ...store.credentials, accessKeyId: 'AKIAIOSFODNN7EXAMPLE' },
  });
  await assert.rejects(run(copyBucket, { from }), Failure);
});

test('a version whose blobs were not adopted is copied, and scanned again until they are', async () => {
  const { put, copy } = await newPair('versioned');
  for (const content of ['fails', 'works']) await put('a', content, { Metadata: { kind: 'test' } });
  const scanned = async (fails: string) => {
    const seen: string[] = [];
    const scan = async (_: string, head: Uint8Array, { kind }: Readonly<Record<string, string>>) => {
      seen.push(`${kind} ${Buffer.from(head)}`);
      return `${Buffer.from(head)}` !== fails;
    };
    return [await copy({ scanner: { limit: 100, scan } }), ...seen];
  };
  assert.deepEqual(await scanned('fails'), [2, 'test fails', 'test works']);
  assert.deepEqual(await scanned('fails'), [0, 'test fails']);
  assert.deepEqual(await scanned(''), [0, 'test fails']);
  assert.deepEqual(await scanned(''), [0]);
});
