/** The calls with which `lockholm migrate` keeps ids, ciphertexts and dates, and repeats itself safely. */

import assert from 'node:assert/strict';
import { createHash, randomBytes, randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { KEY_ID_TAG, KEY_SOURCE_TAG, sourceHeaders } from '../../src/base/aws/migration.ts';
import { type S3Call, type S3Options, type S3Reply, s3Caller } from '../s3/s3-raw.ts';
import {
  type AnyCall,
  anyCaller,
  credentialsIn,
  element,
  policyOf,
  succeeded,
} from '../support/any-service.ts';
import { startServer, type TestServer } from '../support/server.ts';

let server: TestServer;
let call: AnyCall;
let s3: S3Call;
before(async () => {
  server = await startServer();
  call = anyCaller(server);
  s3 = s3Caller(server);
});
after(() => server.stop());

const json = async (...request: Parameters<AnyCall>) => JSON.parse(succeeded(await call(...request)) || '{}');
const errorOf = ({ text }: S3Reply): string => JSON.parse(text).__type;
const base64 = (text: string) => Buffer.from(text).toString('base64');
const md5 = (body: string) => ({ 'Content-MD5': createHash('md5').update(body).digest('base64') });
const keeping = (id: string) => ({
  Tags: [
    { TagKey: KEY_ID_TAG, TagValue: id },
    { TagKey: KEY_SOURCE_TAG, TagValue: 'aws' },
  ],
});

const OLD = '2020-02-03T04:05:06.000Z';
const stating = (version: string, previous?: string, date = OLD) => ({
  [sourceHeaders.source]: 'aws',
  [sourceHeaders.version]: encodeURIComponent(version),
  [sourceHeaders.date]: date,
  ...(previous && { [sourceHeaders.after]: encodeURIComponent(previous) }),
});
const copy = (path: string, ...version: Parameters<typeof stating>) =>
  s3('PUT', path, { body: version[0], headers: stating(...version) });
const marksOf = async (Bucket: string, ...Keys: string[]) =>
  (await json('lockholm:ListCopyMarks', { Bucket, Keys })).Marks;

async function createVersioned(name: string): Promise<void> {
  succeeded(await s3('PUT', `/${name}`));
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  succeeded(await s3('PUT', `/${name}?versioning`, { body, headers: md5(body) }));
}

test('a key keeps its id, and the ciphertext of the source decrypts under it', async () => {
  const KeyId = randomUUID();
  const { Arn } = (await json('kms:CreateKey', keeping(KeyId))).KeyMetadata;
  assert.ok(Arn.endsWith(`:key/${KeyId}`));
  const EncryptionContext = { app: 'a' };
  const { CiphertextBlob } = await json('kms:Encrypt', { KeyId, Plaintext: base64('x'), EncryptionContext });
  const old = randomBytes(184);
  const adoption = { Source: 'aws', SourceCiphertextBlob: old.toString('base64'), CiphertextBlob };
  assert.equal((await json('lockholm:AdoptCiphertext', adoption)).KeyId, Arn);

  const opened = await json('kms:Decrypt', { CiphertextBlob: old.toString('base64'), EncryptionContext });
  assert.partialDeepStrictEqual(opened, { KeyId: Arn, Plaintext: base64('x') });
  assert.equal(errorOf(await call('lockholm:AdoptCiphertext', adoption)), 'AlreadyExistsException');
});

test('versions, delete markers and multipart objects show the date that was stated', async () => {
  await createVersioned('dates');
  succeeded(await copy('/dates/a', 'v/1'));
  const shown = new Date(OLD).toUTCString();
  assert.equal((await s3('GET', '/dates/a')).headers['last-modified'], shown);
  assert.equal((await s3('HEAD', '/dates/a', { headers: { 'If-Modified-Since': shown } })).status, 304);
  assert.equal(element(succeeded(await s3('GET', '/dates?list-type=2')), 'LastModified'), OLD);
  succeeded(await s3('DELETE', '/dates/a', { headers: stating('v2', 'v/1') }));

  const upload = element(succeeded(await s3('POST', '/dates/a?uploads')), 'UploadId');
  const { etag } = (await s3('PUT', `/dates/a?partNumber=1&uploadId=${upload}`, { body: 'x' })).headers;
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
  for (const _ of ['first', 'retry'])
    succeeded(await s3('POST', `/dates/a?uploadId=${upload}`, { body, headers: stating('v3', 'v2') }));

  const all = (text: string, name: string) =>
    Array.from(text.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, 'g')), ([, value]) => value);
  const listing = succeeded(await s3('GET', '/dates?versions&lockholm-source'));
  assert.deepEqual(all(listing, 'LastModified'), [OLD, OLD, OLD]);
  assert.deepEqual(all(listing, 'SourceVersionId'), ['v3', 'v2', 'v/1']);
  assert.match(all(listing, 'Exposure').join(), /^aws=\d+,aws=\d+$/);
  assert.doesNotMatch(succeeded(await s3('GET', '/dates?versions')), /SourceVersionId|Exposure/);

  succeeded(await s3('PUT', '/dates/b', { headers: { 'x-amz-copy-source': '/dates/a' } }));
  assert.notEqual((await s3('HEAD', '/dates/b')).headers['last-modified'], shown);
  succeeded(await copy('/dates/future', 'v1', undefined, '2999-01-01T00:00:00Z'));
  assert.doesNotMatch((await s3('HEAD', '/dates/future')).headers['last-modified'] ?? '', /2999/);
});

test('a version is copied once, and never over what was written or deleted here', async () => {
  await createVersioned('once');
  const race = await Promise.all([1, 2, 3].map(() => copy('/once/a', 'v1')));
  assert.deepEqual(race.map(({ code }) => code ?? 'ok').sort(), [
    'SourceVersionExists',
    'SourceVersionExists',
    'ok',
  ]);
  assert.equal((await copy('/once/a', 'v3', 'v2')).code, 'SourceVersionExists');
  const mark = {
    Key: 'a',
    Source: 'aws',
    SourceBucket: 'once',
    SourceVersionId: 'v1',
    SourceDate: Date.parse(OLD) / 1000,
    Copies: 1,
  };
  assert.deepEqual(await marksOf('once', 'a', 'other'), [{ ...mark, IsIntact: true }]);

  const version = (await s3('HEAD', '/once/a')).headers['x-amz-version-id'];
  succeeded(await s3('DELETE', `/once/a?versionId=${version}`));
  assert.deepEqual(await marksOf('once', 'a'), [{ ...mark, IsIntact: false }]);
  assert.equal((await copy('/once/a', 'v1')).code, 'SourceVersionExists');
  assert.equal((await copy('/once/a', 'v2', 'v1')).code, 'ChangedSinceCopy');

  for (const method of ['PUT', 'DELETE']) {
    succeeded(await s3(method, `/once/own-${method}`));
    assert.equal((await copy(`/once/own-${method}`, 'v1')).code, 'ChangedSinceCopy');
    succeeded(await copy(`/once/${method}`, 'v1'));
    succeeded(await s3(method, `/once/${method}`));
    assert.equal((await copy(`/once/${method}`, 'v2', 'v1')).code, 'ChangedSinceCopy');
    const marker = await s3('DELETE', `/once/${method}`, { headers: stating('v2', 'v1') });
    assert.equal(marker.code, 'ChangedSinceCopy');
  }
});

test('a bucket without versioning takes a newer copy, and its successor starts afresh', async () => {
  succeeded(await s3('PUT', '/plain'));
  succeeded(await copy('/plain/a', 'null:1'));
  succeeded(await copy('/plain/a', 'null:2', 'null:1'));
  assert.equal(
    (await s3('DELETE', '/plain/a', { headers: stating('v3', 'null:2') })).code,
    'InvalidArgument',
  );
  succeeded(await s3('DELETE', '/plain/a'));
  succeeded(await s3('DELETE', '/plain'));
  succeeded(await s3('PUT', '/plain'));
  assert.deepEqual(await marksOf('plain', 'a'), []);
  succeeded(await copy('/plain/a', 'null:1'));
});

test('a deletion that states its source removes only that copy, and rewinds its mark', async () => {
  await createVersioned('mirror');
  const idOf = (reply: S3Reply) => reply.headers['x-amz-version-id'];
  const remove = (path: string, id: unknown, headers: Record<string, string>) =>
    s3('DELETE', `${path}?versionId=${id}`, { headers });
  const first = idOf(await copy('/mirror/a', 'v1'));
  const second = idOf(await copy('/mirror/a', 'v2', 'v1'));
  const own = idOf(await s3('PUT', '/mirror/own'));
  for (const refused of [
    await remove('/mirror/own', own, stating('v1')),
    await remove('/mirror/a', second, stating('v1')),
    await remove('/mirror/a', second, { ...stating('v2'), [sourceHeaders.source]: 'other' }),
    await remove('/mirror/a', second, { ...stating('v2'), [sourceHeaders.bucket]: 'other' }),
    await s3('PUT', '/mirror/a', { headers: { ...stating('v3', 'v2'), [sourceHeaders.bucket]: 'other' } }),
  ])
    assert.equal(refused.code, 'ChangedSinceCopy');
  succeeded(await remove('/mirror/a', second, { ...stating('v2'), [sourceHeaders.bucket]: 'mirror' }));
  assert.partialDeepStrictEqual(await marksOf('mirror', 'a'), [{ SourceVersionId: 'v1', IsIntact: true }]);

  succeeded(await remove('/mirror/a', first, stating('v1')));
  assert.deepEqual(await marksOf('mirror', 'a'), []);
});

test('a change of tags or locks that states its source applies only to that copy', async () => {
  succeeded(await s3('PUT', '/details', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } }));
  for (const key of ['copy', 'replaced']) succeeded(await copy(`/details/${key}`, 'v1'));
  for (const key of ['own', 'replaced']) succeeded(await s3('PUT', `/details/${key}`));
  for (const [subresource, body] of Object.entries({
    tagging: '<Tagging><TagSet/></Tagging>',
    'legal-hold': '<LegalHold><Status>ON</Status></LegalHold>',
    retention:
      '<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2999-01-01T00:00:00Z</RetainUntilDate></Retention>',
  })) {
    const change = (key: string, more = {}) =>
      s3('PUT', `/details/${key}?${subresource}`, {
        body,
        headers: { ...md5(body), ...stating('v1'), ...more },
      });
    for (const refused of [
      await change('own'),
      await change('replaced'),
      await change('copy', stating('v2')),
      await change('copy', { [sourceHeaders.bucket]: 'other' }),
    ])
      assert.equal(refused.code, 'ChangedSinceCopy', subresource);
    succeeded(await change('copy'));
  }
});

test('a stated date does not shorten the default retention', async () => {
  succeeded(await s3('PUT', '/locked', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } }));
  const body =
    '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>' +
    '<Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>';
  succeeded(await s3('PUT', '/locked?object-lock', { body, headers: md5(body) }));
  const put = await s3('PUT', '/locked/a', { body: 'x', headers: { ...stating('v1'), ...md5('x') } });
  const version = `/locked/a?versionId=${put.headers['x-amz-version-id']}`;
  assert.equal((await s3('DELETE', version)).status, 403);
  const bypassing = { ...stating('v1'), 'x-amz-bypass-governance-retention': 'true' };
  assert.equal((await s3('DELETE', version, { headers: bypassing })).status, 403);
});

test('incomplete or malformed statements are refused, and so is one on a copy', async () => {
  succeeded(await s3('PUT', '/refused'));
  for (const headers of [
    { [sourceHeaders.date]: OLD },
    { [sourceHeaders.exposures]: 'aws=1' },
    { ...stating('v1'), [sourceHeaders.date]: 'yesterday' },
    { ...stating('v1'), [sourceHeaders.source]: 'a b' },
    { ...stating('v1'), [sourceHeaders.version]: '%' },
    { ...stating('v1'), [sourceHeaders.exposures]: 'aws=soon' },
  ])
    assert.equal((await s3('PUT', '/refused/a', { headers })).code, 'InvalidArgument');
  const headers = { ...stating('v1'), 'x-amz-copy-source': '/refused/b' };
  assert.equal((await s3('PUT', '/refused/a', { headers })).code, 'NotImplemented');
});

test('kms:*, s3:* and resource policies grant none of the three actions', async () => {
  const user = element(succeeded(await call('iam:CreateUser', { UserName: 'u' })), 'Arn');
  const as: S3Options = {
    credentials: credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName: 'u' }))),
  };
  const allow = async (...Action: string[]) => {
    const PolicyDocument = policyOf({ Effect: 'Allow', Action, Resource: '*' });
    succeeded(await call('iam:PutUserPolicy', { UserName: 'u', PolicyName: 'p', PolicyDocument }));
  };
  const toUser = { Effect: 'Allow', Principal: { AWS: user }, Action: '*' };
  succeeded(await s3('PUT', '/permissions'));
  const body = policyOf({ ...toUser, Resource: 'arn:aws:s3:::permissions/*' });
  succeeded(await s3('PUT', '/permissions?policy', { body }));
  const KeyId = randomUUID();
  const Policy = policyOf({ ...toUser, Resource: '*' });
  await json('kms:CreateKey', { ...keeping(KeyId), Policy, BypassPolicyLockoutSafetyCheck: true });
  const { CiphertextBlob } = await json('kms:Encrypt', { KeyId, Plaintext: base64('x') }, as);
  const attempt = async () => [
    await call('kms:CreateKey', keeping(randomUUID()), as),
    await call(
      'lockholm:AdoptCiphertext',
      { Source: 'aws', SourceCiphertextBlob: base64('old'), CiphertextBlob },
      as,
    ),
    await s3('PUT', '/permissions/a', { ...as, headers: stating('v1') }),
    await s3('DELETE', '/permissions/a?versionId=null', { ...as, headers: stating('v1') }),
  ];

  await allow('kms:*', 's3:*');
  for (const { text } of await attempt()) assert.match(text, /AccessDenied/);
  await allow(
    'kms:CreateKey',
    'kms:TagResource',
    // Policies that name a removed action stay valid.
    'lockholm:PutMigrationRecord',
    'lockholm:ChooseKeyId',
    'lockholm:AdoptCiphertext',
    'lockholm:StateObjectDate',
  );
  for (const reply of await attempt()) succeeded(reply);
});
