/** The copy of a bucket's versions. One server is both sides: each test copies one bucket into another. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { type LifecycleRule, S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { Failure } from '../../../src/cli/terminal/failure.ts';
import { surveyBucket, syncBucket } from '../../../src/migration/copier/sync.ts';
import { lockholm } from '../../support/command-line.ts';
import { startFaultyProxy } from '../../support/faulty-proxy.ts';
import { describeBucket, endpointOf, runSync } from '../../support/migration.ts';
import { startServer } from '../../support/server.ts';
import { readCredentials } from '../../system/clients/environment.ts';
import { type BucketKind, createBucketPair } from './bucket-pair.ts';

const server = await startServer({ args: ['--s3-customer-keys=http'] });
const proxy = await startFaultyProxy(server.endpoint);
after(() => Promise.all([proxy.stop(), server.stop()]));
const store = { endpoint: server.endpoint, credentials: readCredentials(server.credentialsFile) };
const throughProxy = endpointOf({ ...store, endpoint: proxy.endpoint });
const settings = { ...store, region: 'us-east-1' };
const s3 = new S3({ ...settings, forcePathStyle: true });
const { Account: toAccount = '' } = await new STS(settings).getCallerIdentity();
const inDays = (days: number) => new Date(Math.floor(Date.now() / 1000 + days * 86_400) * 1000);
const contentsOf = async (bucket: string) =>
  (await describeBucket(s3, bucket)).map(({ key, content }) => `${key}: ${content}`);

const newPair = (kind: BucketKind) => createBucketPair(s3, store, toAccount, kind);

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

  const keyArn = KeyMetadata?.Arn ?? '';
  const byDefault = { algorithm: 'AES256', keyArn: undefined };
  const keyMap = { byDefault, mappings: [{ sourceNames: [keyArn], keyArn }] };
  assert.partialDeepStrictEqual((await run(surveyBucket, { keyMap })).result, { versions: 12, markers: 1 });
  assert.equal(await copy({ keyMap }), 13);
  await assertSame();
  assert.equal(await copy({ keyMap }), 0);
});

test('two runs at once copy each version once', async () => {
  const { put, copy, assertSame } = await newPair('versioned');
  for (let i = 0; i < 12; i++) await put(`key-${i % 2}`, `content ${i}`);
  const [first, second] = await Promise.all([copy(), copy()]);
  assert.equal(first + second, 12);
  await assertSame();
});

test('copies are deleted only on request, a deleted copy returns, and what was written here stays', async () => {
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

  const kept = await run(runSync);
  assert.deepEqual(kept.problems, ['conflict written', 'kept gone', 'not-deleted undeleted']);
  assert.equal(kept.result.deleted, 0);
  const { bucket: empty } = await newPair('versioned');
  for (const other of [{ sourceName: 'other' }, { sourceBucket: empty }])
    assert.equal((await run(runSync, { ...other, deletes: true })).result.deleted, 0);
  const deleted = await run(runSync, { deletes: true });
  assert.deepEqual([deleted.result.deleted, deleted.problems], [2, ['conflict written']]);
  assert.deepEqual(await contentsOf(toBucket), [
    'erased: old',
    'gone: theirs',
    'gone: old',
    'ours: ours',
    'undeleted: old',
    'written: ours',
    'written: old',
  ]);
});

test('without versioning, a changed object replaces its copy, but not the copy from another bucket', async () => {
  const { bucket, toBucket, put, copy, run, assertSame } = await newPair('plain');
  for (const key of ['a', 'b']) await put(key, 'old');
  await copy();
  await put('a', 'new');
  await s3.deleteObject({ Bucket: bucket, Key: 'b' });
  assert.partialDeepStrictEqual((await run(surveyBucket)).result, { replacements: 1, deletions: 0 });
  assert.deepEqual((await run(runSync)).problems, ['kept b']);
  assert.deepEqual(await contentsOf(toBucket), ['a: new', 'b: old']);
  await copy({ deletes: true });
  await assertSame();

  const other = await newPair('plain');
  await other.put('a', 'other');
  assert.deepEqual((await other.run(runSync, { destinationBucket: toBucket })).problems, ['conflict a']);
  await assertSame();
  await s3.deleteObject({ Bucket: toBucket, Key: 'a' });
  assert.equal(await other.copy({ destinationBucket: toBucket }), 1);
});

test("copies under the source's former name are continued, unless they may be another store's", async () => {
  const { bucket, toBucket, put, copy, run, assertSame } = await newPair('versioned');
  const { VersionId } = await put('continued', 'one');
  const foreign = await put('foreign', 'one');
  await put('tagged', 'one');
  await copy();
  const renamed = { sourceName: 'ceph.example', formerSourceName: 'aws', deletes: true };
  await put('continued', 'two');
  const Tagging = { TagSet: [{ Key: 'a', Value: '1' }] };
  await s3.putObjectTagging({ Bucket: bucket, Key: 'tagged', Tagging });
  assert.equal(await copy(renamed), 1);
  await s3.deleteObject({ Bucket: bucket, Key: 'continued', VersionId });
  await copy(renamed);
  await assertSame();
  const Subject = `s3://${toBucket}/continued`;
  const report = await lockholm(['custody', 'report', Subject, '--data', server.data]);
  assert.match(report.stdout.replaceAll(/\s+/g, ' '), /ceph\.example had data/);

  await s3.deleteObject({ Bucket: bucket, Key: 'foreign', VersionId: foreign.VersionId });
  await put('foreign', 'two');
  assert.deepEqual((await run(runSync, renamed)).problems, ['conflict foreign']);
  assert.ok((await contentsOf(toBucket)).includes('foreign: one'));
});

test('tags and locks follow the source, but a lock is never weakened, and a locked copy stays', async () => {
  const { bucket: Bucket, toBucket, put, copy, run, assertSame } = await newPair('locked');
  const lock = { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: inDays(1) } as const;
  for (const key of ['longer', 'held', 'retagged', 'untagged', 'tagged-here'])
    await put(key, 'x', { Tagging: 'a=1', ...lock });
  const { VersionId } = await put('bypassed', 'x', lock);
  await copy();
  const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: inDays(2) } as const;
  const Tagging = { TagSet: [{ Key: 'a b', Value: 'c=d' }] };
  await s3.putObjectRetention({ Bucket, Key: 'longer', Retention });
  await s3.putObjectLegalHold({ Bucket, Key: 'held', LegalHold: { Status: 'ON' } });
  await s3.putObjectTagging({ Bucket, Key: 'retagged', Tagging });
  await s3.putObjectTagging({ Bucket: toBucket, Key: 'tagged-here', Tagging });
  await s3.deleteObjectTagging({ Bucket, Key: 'untagged' });
  assert.equal((await run(surveyBucket)).result.updates, 5);
  await copy();
  await assertSame();

  await s3.putObjectLegalHold({ Bucket, Key: 'held', LegalHold: { Status: 'OFF' } });
  await s3.putObjectRetention({ Bucket: toBucket, Key: 'retagged', Retention });
  await s3.deleteObject({ Bucket, Key: 'bypassed', VersionId, BypassGovernanceRetention: true });
  const before = await describeBucket(s3, toBucket);
  assert.deepEqual((await run(runSync, { deletes: true })).problems, [
    'locked-here bypassed',
    'locked-more held',
    'locked-more retagged',
    'not-deleted bypassed',
  ]);
  assert.deepEqual(await describeBucket(s3, toBucket), before);
});

test('what changes after the survey gets no other key, and is not deleted', async () => {
  const { bucket, toBucket, put, copy, run } = await newPair('plain');
  await put('doomed', 'x');
  await copy();
  await put('planned', 'x');
  const { problems } = await run(
    async (job) => {
      const survey = await surveyBucket(job);
      await put('late', 'x');
      await put('secret', 'x', { ServerSideEncryption: 'aws:kms' });
      await s3.deleteObject({ Bucket: bucket, Key: 'doomed' });
      return syncBucket(job, survey);
    },
    { deletes: true },
  );
  assert.deepEqual(problems, ['changed-at-source doomed', 'not-deleted doomed', 'not-planned secret']);
  assert.deepEqual(await contentsOf(toBucket), ['doomed: x', 'late: x', 'planned: x']);
});

test("a version under a customer's key is listed", async () => {
  const { bucket, put, run } = await newPair('plain');
  const Rules = [{ BlockedEncryptionTypes: { EncryptionType: ['NONE' as const] } }];
  await s3.putBucketEncryption({ Bucket: bucket, ServerSideEncryptionConfiguration: { Rules } });
  await put('a', 'x', { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) });
  assert.deepEqual((await run(runSync)).problems, ['customer-key a']);
});

test('a lack of space ends the run with one error, and the next run finishes', async (t) => {
  const { put, copy, run, assertSame } = await newPair('versioned');
  await put('large', randomBytes(2 * 1024 ** 2));
  await put('small', 'x');
  const setLimit = (limit = {}) =>
    callOperator(server.data, 'SetStorageLimit', { AccountId: toAccount, ...limit });
  t.after(() => setLimit());
  await setLimit({ Limit: 1 });
  for (const prefix of ['large', 'small']) await assert.rejects(run(runSync, { prefix }), /no space left/);
  await setLimit();
  assert.equal(await copy(), 2);
  await assertSame();
});

test('a version that the default retention would lock stops its key, and no other', async () => {
  const { toBucket, put, copy, run, assertSame } = await newPair('locked');
  const setRule = (Rule = {}) =>
    s3.putObjectLockConfiguration({
      Bucket: toBucket,
      ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', ...Rule },
    });
  await setRule({ Rule: { DefaultRetention: { Mode: 'COMPLIANCE', Days: 9 } } });
  const lock = { ObjectLockMode: 'GOVERNANCE', ObjectLockRetainUntilDate: inDays(1) } as const;
  await put('a', 'first', lock);
  await put('a', 'second');
  await put('a', 'third', lock);
  await put('b', 'other', lock);
  assert.deepEqual((await run(runSync)).problems, ['default-retention a']);
  assert.deepEqual(await contentsOf(toBucket), ['a: first', 'b: other']);
  await setRule();
  assert.equal(await copy(), 2);
  await assertSame();
});

test('an object that a lifecycle rule here would soon expire is reported, and not copied', async () => {
  const { toBucket, put, copy, run } = await newPair('versioned');
  const rules = {
    date: { Expiration: { Date: new Date('2020-01-01') } },
    days: { Expiration: { Days: 1 } },
    disabled: { Expiration: { Days: 1 }, Status: 'Disabled' },
    later: { Expiration: { Days: 30 }, NoncurrentVersionExpiration: { NoncurrentDays: 30 } },
    noncurrent: { NoncurrentVersionExpiration: { NoncurrentDays: 1 } },
  } as const;
  const Rules = Object.entries(rules).map(
    ([Prefix, rule]): LifecycleRule => ({ Status: 'Enabled', Filter: { Prefix }, ...rule }),
  );
  await s3.putBucketLifecycleConfiguration({ Bucket: toBucket, LifecycleConfiguration: { Rules } });
  for (const key of [...Object.keys(rules), 'noncurrent']) await put(key, 'x');
  const expected = ['expires date', 'expires days', 'expires noncurrent'];
  assert.deepEqual((await run(surveyBucket)).problems, expected);
  assert.deepEqual((await run(runSync)).problems, expected);
  assert.deepEqual(await contentsOf(toBucket), ['disabled: x', 'later: x']);
  await s3.deleteBucketLifecycle({ Bucket: toBucket });
  assert.equal(await copy(), 4);
});

test('a rewritten version null is copied again, and a copy that was overwritten here is a conflict', async () => {
  const { bucket, toBucket, put, copy, run, assertSame } = await newPair('versioned');
  await put('a', 'one');
  await s3.putBucketVersioning({ Bucket: bucket, VersioningConfiguration: { Status: 'Suspended' } });
  const remove = () => s3.deleteObject({ Bucket: bucket, Key: 'a' });
  for (const change of [() => put('a', 'two'), () => put('a', 'six'), remove, () => put('a', 'two')]) {
    await change();
    await copy({ deletes: true });
    await assertSame();
  }
  await s3.putObject({ Bucket: toBucket, Key: 'a', Body: 'ten' });
  assert.deepEqual((await run(surveyBucket)).problems, ['conflict a']);
});

test("nothing is written to a bucket that is missing, or is another account's", async () => {
  const { put, run } = await newPair('plain');
  await put('a', 'x');
  await assert.rejects(run(runSync, { destinationAccount: '999999999999' }), /destination: AccessDenied/);
  await assert.rejects(run(runSync, { destinationBucket: 'not-yet' }), /destination: NoSuchBucket/);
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
    const { result, problems } = await run(runSync, { sourceEndpoint: from });
    assert.deepEqual(
      [result.copied.versions, problems],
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
  await copy({ sourceEndpoint: throughProxy, destinationEndpoint: throughProxy });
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
  assert.deepEqual((await run((job) => runSync(job, { maxPutBytes: partBytes, partBytes }))).problems, []);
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
  assert.deepEqual((await run(runSync)).problems, ['refused-here a']);
  const from = endpointOf({
    ...store,
    credentials: { ...store.credentials, accessKeyId: 'AKIAIOSFODNN7EXAMPLE' },
  });
  await assert.rejects(run(runSync, { sourceEndpoint: from }), Failure);
});
