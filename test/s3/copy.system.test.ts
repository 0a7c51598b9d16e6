/** CopyObject over the wire: within and between buckets, Regions, keys and encryption modes. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { startServer, type TestServer } from '../support/server.ts';
import { pattern } from './object-file.ts';
import { expectPut, expectRefusal, type Put, type Refused, type S3Call, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  assert.equal((await s3('PUT', '/from')).status, 200);
  assert.equal((await s3('PUT', '/into')).status, 200);
  assert.equal((await s3('PUT', '/abroad', { region: 'eu-west-1' })).status, 200);
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const put: Put = (...request) => expectPut(s3, ...request);
const SSE = 'x-amz-server-side-encryption';
const KMS = { [SSE]: 'aws:kms' };

const copy = async (source: string, target: string, headers: Record<string, string> = {}) => {
  const reply = await s3('PUT', target, { headers: { 'x-amz-copy-source': source, ...headers } });
  assert.equal(reply.status, 200, `${source} to ${target}: ${reply.text}`);
  return reply;
};

const kept = {
  'Content-Type': 'text/plain',
  'x-amz-meta-colour': 'blue',
};

for (const size of [0, 11, 300_000, 2_000_000])
  test(`an object of ${size} bytes is copied with its headers, and outlives its source`, async () => {
    const body = pattern(size);
    await put(
      `/from/grüße ${size}`.replaceAll(' ', '%20').replace('ü', '%C3%BC').replace('ß', '%C3%9F'),
      body,
      kept,
    );
    const path = `/from/gr%C3%BC%C3%9Fe%20${size}`;
    const reply = await copy(path, `/into/copy-${size}`);
    assert.match(reply.text, /<CopyObjectResult .*<LastModified>\d{4}-.*Z<\/LastModified>/);
    assert.ok(reply.text.includes(`<ETag>&quot;${hash('md5', body)}&quot;</ETag>`), reply.text);
    assert.equal((await s3('DELETE', path)).status, 204);
    const found = await s3('GET', `/into/copy-${size}`);
    assert.ok(found.bytes.equals(body));
    assert.deepEqual(
      [found.headers['content-type'], found.headers['x-amz-meta-colour']],
      ['text/plain', 'blue'],
    );
  });

test('REPLACE uses the headers of the request, even for a copy in place', async () => {
  await put('/from/replace', 'hello', kept);
  await refused([400, 'InvalidRequest'], 'PUT', '/from/replace', {
    headers: { 'x-amz-copy-source': 'from/replace' },
  });
  await copy('from%2Freplace', '/from/replace', {
    'x-amz-metadata-directive': 'REPLACE',
    'x-amz-meta-size': 'small',
  });
  // S3 accepts this where it names the class that the object has, or changes how the object is encrypted.
  await copy('from/replace', '/from/replace', { 'x-amz-storage-class': 'STANDARD' });
  await copy('from/replace', '/from/replace', KMS);
  assert.equal((await copy('from/replace', '/from/replace')).headers[SSE], 'AES256');
  const { text, headers } = await s3('GET', '/from/replace');
  assert.deepEqual(
    [text, headers['content-type'], headers['x-amz-meta-colour'], headers['x-amz-meta-size']],
    ['hello', 'binary/octet-stream', undefined, 'small'],
  );
});

test('an object can be copied onto itself unchanged only if its bucket has explicit encryption', async () => {
  await put('/into/itself', 'hello');
  const body =
    '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>';
  const headers = { 'Content-MD5': hash('md5', body, 'base64') };
  assert.equal((await s3('PUT', '/into?encryption', { body, headers })).status, 200);
  await copy('into/itself', '/into/itself');
  assert.equal((await s3('DELETE', '/into?encryption')).status, 204);
  await refused([400, 'InvalidRequest'], 'PUT', '/into/itself', {
    headers: { 'x-amz-copy-source': 'into/itself' },
  });
});

test("a copy uses the requested or the bucket's encryption, never the source's", async () => {
  const body = pattern(200_000);
  await put('/from/managed', body, KMS);
  const plain = await copy('from/managed', '/into/s3');
  assert.equal(plain.headers[SSE], 'AES256');
  assert.ok(plain.text.includes(hash('md5', body)));
  const back = await copy('into/s3', '/into/s3', KMS);
  assert.match(String(back.headers[`${SSE}-aws-kms-key-id`]), /^arn:aws:kms:us-east-1:/);
  assert.ok(!back.text.includes(hash('md5', body)));
  const abroad = await s3('PUT', '/abroad/s3', {
    region: 'eu-west-1',
    headers: { 'x-amz-copy-source': 'into/s3', ...KMS },
  });
  assert.match(String(abroad.headers[`${SSE}-aws-kms-key-id`]), /^arn:aws:kms:eu-west-1:/, abroad.text);
  assert.ok((await s3('GET', '/abroad/s3', { region: 'eu-west-1' })).bytes.equals(body));
});

test('a copy has a checksum of the algorithm that the request asks for, or that of its source', async () => {
  const sha1 = hash('sha1', 'hello', 'base64');
  await put('/from/sum', 'hello', { 'x-amz-checksum-sha1': sha1 });
  assert.ok((await copy('from/sum', '/into/sum')).text.includes(`<ChecksumSHA1>${sha1}</ChecksumSHA1>`));
  const { text } = await copy('from/sum', '/into/sum', { 'x-amz-checksum-algorithm': 'SHA256' });
  assert.ok(text.includes(`<ChecksumSHA256>${hash('sha256', 'hello', 'base64')}</ChecksumSHA256>`), text);
});

test('copy conditions apply to the source', async () => {
  const { headers } = await put('/from/conditions', 'hello');
  const etag = String(headers.etag);
  const condition = (name: string, value: string) => ({
    headers: { 'x-amz-copy-source': 'from/conditions', [`x-amz-copy-source-${name}`]: value },
  });
  const later = new Date(Date.now() + 86_400_000).toUTCString();
  const earlier = new Date(Date.now() - 86_400_000).toUTCString();
  const holds = [
    ['if-match', etag],
    ['if-none-match', '"other"'],
    ['if-unmodified-since', later],
    ['if-modified-since', earlier],
    // A date in the future is ignored.
    ['if-modified-since', later],
  ] as const;
  const fails = [
    ['if-match', '"other"'],
    ['if-none-match', etag],
    ['if-unmodified-since', earlier],
    ['if-modified-since', new Date().toUTCString()],
  ] as const;
  for (const [name, value] of holds)
    assert.equal((await s3('PUT', '/into/conditions', condition(name, value))).status, 200, name);
  for (const [name, value] of fails) {
    const text = await refused(
      [412, 'PreconditionFailed'],
      'PUT',
      '/into/conditions',
      condition(name, value),
    );
    assert.match(text, new RegExp(`<Condition>x-amz-copy-source-${name}</Condition>`, 'i'));
  }
  const taken = { headers: { 'x-amz-copy-source': 'from/conditions', 'if-none-match': '*' } };
  await refused([412, 'PreconditionFailed'], 'PUT', '/into/conditions', taken);
});

test('a plus means a space in paths and copy sources, and URL-safe characters need no escaping', async () => {
  const sent = 'day=1/a+b:(@,1)';
  const escaped = 'day%3D1/a%20b%3A%28%40%2C1%29';
  await put(`/from/${sent}`, 'spaced');
  assert.equal((await s3('GET', `/from/${escaped}`)).text, 'spaced');
  for (const source of [sent, escaped]) await copy(`from/${source}`, '/into/spaced');
  await refused([404, 'NoSuchKey'], 'GET', `/from/${escaped.replace('%20', '%2B')}`);
});

test('invalid copy requests are refused', async () => {
  const from = (source: string) => ({ headers: { 'x-amz-copy-source': source } });
  await refused([404, 'NoSuchKey'], 'PUT', '/into/x', from('from/nothing'));
  await refused([404, 'NoSuchBucket'], 'PUT', '/into/x', from('nowhere/x'));
  for (const source of ['from', 'from/', '/', '', '%zz/x'])
    await refused([400, 'InvalidArgument'], 'PUT', '/into/x', from(source));
  await refused([400, 'InvalidArgument'], 'PUT', '/into/x', from('from/x?versionId=3'));
  await refused([400, 'InvalidArgument'], 'PUT', '/into/x', {
    headers: { 'x-amz-copy-source': 'from/x', 'x-amz-metadata-directive': 'MERGE' },
  });
});
