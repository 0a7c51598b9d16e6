/** SSE-C, whose keys clients send with each request, and DSSE-KMS, with two layers. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { retrievedBucketXml } from '../../src/s3/model/migration/retrieved-bucket.ts';
import type { BucketRow } from '../../src/s3/model/rows.ts';
import { lockholm } from '../support/command-line.ts';
import { needsOneServer } from '../support/one-server.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { expectPut, expectRefusal, type Put, type Refused, type S3Call, s3Caller } from './s3-raw.ts';

const SSE = 'x-amz-server-side-encryption';
type Headers = Readonly<Record<string, string>>;

function keyHeaders(key: Buffer, prefix = SSE): Headers {
  const sent = key.toString('base64');
  return {
    [`${prefix}-customer-algorithm`]: 'AES256',
    [`${prefix}-customer-key`]: sent,
    [`${prefix}-customer-key-MD5`]: hash('md5', key, 'base64'),
  };
}
const first = randomBytes(32);
const second = randomBytes(32);
const own = keyHeaders(first);
const other = keyHeaders(second);
const source = keyHeaders(first, `x-amz-copy-source-${SSE.slice('x-amz-'.length)}`);
const without = (name: string): Headers =>
  Object.fromEntries(Object.entries(own).filter(([header]) => header !== `${SSE}-customer-${name}`));

const document = (body: string) => ({ body, headers: { 'Content-MD5': hash('md5', body, 'base64') } });
const encryption = (blocked: string) =>
  document(`<ServerSideEncryptionConfiguration><Rule>${blocked}</Rule></ServerSideEncryptionConfiguration>`);
const blocked = (type: string): string =>
  `<BlockedEncryptionTypes><EncryptionType>${type}</EncryptionType></BlockedEncryptionTypes>`;

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer({ args: ['--s3-customer-keys', 'http'] });
  s3 = s3Caller(server);
  assert.equal((await s3('PUT', '/bucket')).status, 200);
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const put: Put = (...request) => expectPut(s3, ...request);

describe('a customer-provided key (SSE-C)', () => {
  test('is accepted once the bucket allows it', async () => {
    assert.match(
      await refused([403, 'AccessDenied'], 'PUT', '/bucket/key', { body: 'x', headers: own }),
      /not authorized to perform: s3:PutObject on resource: &quot;arn:aws:s3:::bucket\/key&quot; because this bucket has blocked/,
    );
    assert.match((await s3('GET', '/bucket?encryption')).text, /<EncryptionType>SSE-C</);
    await refused([400, 'MalformedXML'], 'PUT', '/bucket?encryption', encryption(blocked('SSE-S3')));
    assert.equal((await s3('PUT', '/bucket?encryption', encryption(blocked('NONE')))).status, 200);
    assert.match((await s3('GET', '/bucket?encryption')).text, />AES256<.*<EncryptionType>NONE</);
  });

  test('is required for every read of the object', async () => {
    const made = await put('/bucket/key', 'secret text', own);
    assert.notEqual(made.headers.etag, `"${hash('md5', 'secret text')}"`);
    const told = [`${SSE}-customer-algorithm`, `${SSE}-customer-key-md5`, SSE];
    const expected = ['AES256', own[`${SSE}-customer-key-MD5`], undefined];
    assert.deepEqual(
      told.map((name) => made.headers[name]),
      expected,
    );
    const read = await s3('GET', '/bucket/key', { headers: own });
    assert.equal(read.text, 'secret text');
    assert.deepEqual(
      told.map((name) => read.headers[name]),
      expected,
    );
    assert.equal((await s3('GET', '/bucket/key', { headers: without('key-MD5') })).text, 'secret text');

    await refused([400, 'InvalidRequest'], 'GET', '/bucket/key');
    assert.match(
      await refused([403, 'AccessDenied'], 'GET', '/bucket/key', { headers: other }),
      /must provide the correct secret key/,
    );
    const heads = [own, {}, other].map(
      async (headers) => (await s3('HEAD', '/bucket/key', { headers })).status,
    );
    assert.deepEqual(await Promise.all(heads), [200, 400, 403]);
    const attributes = { 'x-amz-object-attributes': 'ObjectSize' };
    await refused([400, 'InvalidRequest'], 'GET', '/bucket/key?attributes', { headers: attributes });
    const sized = await s3('GET', '/bucket/key?attributes', { headers: { ...own, ...attributes } });
    assert.match(sized.text, /<ObjectSize>11</);
    assert.match((await s3('GET', '/bucket')).text, /<Key>key<.*<Size>11</);
    await put('/bucket/plain', 'x');
    await refused([400, 'InvalidRequest'], 'GET', '/bucket/plain', { headers: own });
  });

  test('must have complete and valid headers', async () => {
    const wrong: readonly (readonly [string, Headers])[] = [
      ['InvalidArgument', without('algorithm')],
      ['InvalidArgument', without('key')],
      ['InvalidArgument', without('key-MD5')],
      ['InvalidArgument', { ...own, [`${SSE}-customer-key-MD5`]: 'AAAAAAAAAAAAAAAAAAAAAA==' }],
      ['InvalidArgument', keyHeaders(randomBytes(16))],
      ['InvalidArgument', { ...own, [SSE]: 'AES256' }],
      ['InvalidEncryptionAlgorithmError', { ...own, [`${SSE}-customer-algorithm`]: 'AES128' }],
    ];
    for (const [code, headers] of wrong)
      await refused([400, code], 'PUT', '/bucket/key', { body: 'x', headers });
  });

  test('is given separately for the source and destination of a copy', async () => {
    const copied = (headers: Headers) => ({ headers: { 'x-amz-copy-source': '/bucket/key', ...headers } });
    await refused([400, 'InvalidRequest'], 'PUT', '/bucket/copy', copied({}));
    const wrong = keyHeaders(second, 'x-amz-copy-source-server-side-encryption');
    await refused([400, 'InvalidRequest'], 'PUT', '/bucket/copy', copied(wrong));
    const opened = await s3('PUT', '/bucket/copy', copied(source));
    assert.deepEqual([opened.status, opened.headers[SSE]], [200, 'AES256'], opened.text);
    assert.equal((await s3('GET', '/bucket/copy')).text, 'secret text');
    assert.equal((await s3('PUT', '/bucket/copy', copied({ ...source, ...other }))).status, 200);
    assert.equal((await s3('GET', '/bucket/copy', { headers: other })).text, 'secret text');
  });

  test('is hidden from bucket policies, which could otherwise guess it character by character', async () => {
    const keys = { ...source, ...other };
    const Statement = Object.keys(keys)
      .filter((name) => name.includes('customer-key'))
      .map((name) => ({
        Effect: 'Deny',
        Principal: '*',
        Action: 's3:PutObject',
        Resource: 'arn:aws:s3:::probe/*',
        Condition: { StringLike: { [`s3:${name}`]: '*' } },
      }));
    // PutBucketPolicy refuses these keys, but the Denies of a retrieved bucket can have them.
    const old = { encryption: { algorithm: 'AES256' } } as BucketRow;
    const body = retrievedBucketXml(old, JSON.stringify({ Statement }));
    assert.equal((await s3('PUT', '/probe', { body })).status, 200);
    assert.equal((await s3('PUT', '/probe?encryption', encryption(blocked('NONE')))).status, 200);
    await put('/probe/copy', '', { 'x-amz-copy-source': '/bucket/key', ...keys });
  });

  test('is required for each part, and to complete an upload that has checksums', async () => {
    const uploaded = async (checksum: Headers, sent: Headers = {}) => {
      const begun = await s3('POST', '/bucket/parts?uploads', { headers: { ...own, ...checksum } });
      const id = /<UploadId>(.*?)</.exec(begun.text)?.[1];
      const path = `/bucket/parts?uploadId=${id}`;
      await refused([400, 'InvalidRequest'], 'PUT', `${path}&partNumber=1`, { body: 'part' });
      await refused([400, 'InvalidRequest'], 'PUT', `${path}&partNumber=1`, { body: 'part', headers: other });
      const part = await put(`${path}&partNumber=1`, 'part', { ...own, ...sent });
      const crc = part.headers['x-amz-checksum-crc32'];
      const sum = crc === undefined ? '' : `<ChecksumCRC32>${crc}</ChecksumCRC32>`;
      const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.etag}</ETag>${sum}</Part></CompleteMultipartUpload>`;
      return { path, body };
    };
    const plain = await uploaded({});
    assert.match((await s3('GET', plain.path)).text, /<PartNumber>1</);
    assert.doesNotMatch((await s3('POST', plain.path, { body: plain.body })).text, /Checksum|Error/);
    const read = await s3('GET', '/bucket/parts', { headers: { ...own, 'x-amz-checksum-mode': 'ENABLED' } });
    assert.deepEqual([read.text, read.headers['x-amz-checksum-type']], ['part', undefined]);

    const summed = await uploaded(
      { 'x-amz-checksum-algorithm': 'CRC32' },
      { 'x-amz-checksum-crc32': 'SQ9wxg==' },
    );
    await refused([400, 'InvalidRequest'], 'GET', summed.path);
    await refused([400, 'InvalidRequest'], 'POST', summed.path, { body: summed.body });
    const done = await s3('POST', summed.path, { body: summed.body, headers: own });
    assert.match(done.text, /<ChecksumCRC32>/);
    assert.equal((await s3('GET', '/bucket/parts', { headers: own })).text, 'part');
  });

  test(
    'is not stored, and the custody report says who sees it',
    needsOneServer('searches the file of SQLite'),
    async () => {
      const { stdout } = await lockholm(['audit', 'tail', '--data', server.data, '--json', '-n', '500']);
      const stored = [
        stdout,
        server.logged(),
        await readFile(join(server.data, 'lockholm.db'), 'latin1'),
      ].join();
      assert.ok(!stored.includes(first.toString('base64')) && !stored.includes(first.toString('latin1')));
      const report = await lockholm(['custody', 'report', 's3://bucket/key', '--data', server.data]);
      assert.match(report.stdout, /object, customer-provided key \(SSE-C\)/);
      assert.match(report.stdout, /^\s*The provider +Yes, permanently +Yes +Yes$/m);
    },
  );
});

describe('two layers of encryption (DSSE-KMS)', () => {
  const dsse = { [SSE]: 'aws:kms:dsse' };
  const large = randomBytes(3_000_000);

  test('work for small and large objects, and for ranges', async () => {
    const made = await put('/bucket/small', 'text', dsse);
    assert.deepEqual([made.headers[SSE], made.headers.etag?.length], ['aws:kms:dsse', 34]);
    const read = await s3('GET', '/bucket/small');
    assert.deepEqual([read.text, read.headers[SSE]], ['text', 'aws:kms:dsse']);
    assert.match(read.headers[`${SSE}-aws-kms-key-id`] as string, /^arn:aws:kms:/);
    await put('/bucket/empty', '', dsse);
    assert.equal((await s3('GET', '/bucket/empty')).text, '');
    await put('/bucket/large', large, { ...dsse, 'x-amz-checksum-sha256': hash('sha256', large, 'base64') });
    assert.deepEqual((await s3('GET', '/bucket/large')).bytes, large);
    for (const [from, to] of [
      [0, 0],
      [65_530, 65_560],
      [1_000_000, 2_500_000],
      [2_999_999, 2_999_999],
    ] as const) {
      const { bytes } = await s3('GET', '/bucket/large', { headers: { Range: `bytes=${from}-${to}` } });
      assert.deepEqual(bytes, large.subarray(from, to + 1));
    }
    const sums = { 'x-amz-checksum-mode': 'ENABLED' };
    const told = await s3('GET', '/bucket/large', { headers: sums });
    assert.equal(told.headers['x-amz-checksum-sha256'], hash('sha256', large, 'base64'));
  });

  test('work for multipart uploads, and as the default of a bucket', async () => {
    const begun = await s3('POST', '/bucket/joined?uploads', { headers: dsse });
    const path = `/bucket/joined?uploadId=${/<UploadId>(.*?)</.exec(begun.text)?.[1]}`;
    const part = await put(`${path}&partNumber=1`, large);
    const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.etag}</ETag></Part></CompleteMultipartUpload>`;
    assert.equal((await s3('POST', path, { body })).status, 200);
    assert.deepEqual((await s3('GET', '/bucket/joined')).bytes, large);
    const rule =
      '<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms:dsse</SSEAlgorithm></ApplyServerSideEncryptionByDefault>';
    assert.equal((await s3('PUT', '/bucket?encryption', encryption(rule))).status, 200);
    assert.equal((await put('/bucket/by-default', 'x')).headers[SSE], 'aws:kms:dsse');
    const copied = { 'x-amz-copy-source': '/bucket/joined', [SSE]: 'AES256' };
    assert.equal((await s3('PUT', '/bucket/single', { headers: copied })).status, 200);
    assert.deepEqual((await s3('GET', '/bucket/single')).bytes, large);
  });
});

test("an object's encryption key can change without changing its content or ETag", async () => {
  const managed = await put('/bucket/managed', 'x', { [SSE]: 'aws:kms' });
  const arn = managed.headers[`${SSE}-aws-kms-key-id`] as string;
  const asked = (inner: string) =>
    document(`<ObjectEncryption><SSE-KMS>${inner}</SSE-KMS></ObjectEncryption>`);
  const before = await put('/bucket/rewrapped', 'content', {
    [SSE]: 'AES256',
    'x-amz-tagging': 'level=high',
  });
  const update = asked(`<BucketKeyEnabled>true</BucketKeyEnabled><KMSKeyArn>${arn}</KMSKeyArn>`);
  const updated = await s3('PUT', '/bucket/rewrapped?encryption', update);
  assert.equal(updated.status, 200, updated.text);
  const after = await s3('GET', '/bucket/rewrapped');
  assert.deepEqual([after.text, after.headers.etag], ['content', before.headers.etag]);
  assert.deepEqual(
    [after.headers[SSE], after.headers[`${SSE}-aws-kms-key-id`], after.headers[`${SSE}-bucket-key-enabled`]],
    ['aws:kms', arn, 'true'],
  );
  const other = asked(`<KMSKeyArn>${arn.replace('000000000000', '111122223333')}</KMSKeyArn>`);
  await refused([403, 'AccessDenied'], 'PUT', '/bucket/rewrapped?encryption', other);
  const alias = asked('<KMSKeyArn>alias/aws/s3</KMSKeyArn>');
  await refused([400, 'InvalidRequest'], 'PUT', '/bucket/rewrapped?encryption', alias);
  await refused([400, 'InvalidRequest'], 'PUT', '/bucket/small?encryption', update);
  const Statement = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:UpdateObjectEncryption',
    Resource: 'arn:aws:s3:::bucket/*',
    Condition: {
      StringEquals: { [`s3:${SSE}`]: 'aws:kms', 's3:ExistingObjectTag/level': 'high' },
      ArnEquals: { [`s3:${SSE}-aws-kms-key-id`]: arn },
    },
  };
  const policy = document(JSON.stringify({ Version: '2012-10-17', Statement }));
  assert.equal((await s3('PUT', '/bucket?policy', policy)).status, 204);
  try {
    await refused([403, 'AccessDenied'], 'PUT', '/bucket/rewrapped?encryption', update);
  } finally {
    await s3('DELETE', '/bucket?policy');
  }
});

test('SSE-C keys over plain HTTP are refused unless a setting allows them', async () => {
  const strict = await startServer();
  const call = s3Caller(strict);
  const reply = await call('GET', '/bucket/key', { headers: own });
  assert.deepEqual([reply.status, reply.code], [400, 'InvalidArgument']);
  assert.match(reply.text, /must be made over a secure connection/);
  await strict.stop();
});
