/** Edge cases in which S3's answer is known from the recordings of AWS in LocalStack's repository. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { paginateListParts, S3Client } from '@aws-sdk/client-s3';
import aws4 from 'aws4';
import { anyCaller, credentialsIn } from '../support/any-service.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { expectPut, expectRefusal, type Refused, type S3Call, s3Caller, send } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
const refused: Refused = (...request) => expectRefusal(s3, ...request);
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  await s3('PUT', '/bucket');
  await expectPut(s3, '/bucket/key', 'hello');
});
after(() => server.stop());

const document = (body: string, headers = {}) => ({
  body,
  headers: { 'content-md5': hash('md5', body, 'base64'), ...headers },
});
const NO_TAGS = document('<Tagging><TagSet/></Tagging>');

async function createVersioned(bucket: string, status: string): Promise<void> {
  await s3('PUT', bucket);
  const body = `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;
  assert.equal((await s3('PUT', `${bucket}?versioning`, document(body))).status, 200);
}

async function deny(bucket: string, Action: string, Condition?: object): Promise<void> {
  const Resource = [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];
  const body = JSON.stringify({ Statement: { Effect: 'Deny', Principal: '*', Action, Resource, Condition } });
  assert.equal((await s3('PUT', `/${bucket}?policy`, { body })).code, undefined);
}

function presign(method: string, path: string): string {
  const { host } = new URL(server.endpoint);
  const request = { service: 's3', region: 'us-east-1', method, host, path, signQuery: true };
  return String(aws4.sign(request, readCredentials(server.credentialsFile)).path);
}

function use(method: string, path: string, headers = {}, body = '') {
  const { hostname, port } = new URL(server.endpoint);
  return send({ hostname, port, method, path, headers: { 'content-length': body.length, ...headers } }, body);
}

describe('a condition in a presigned query', () => {
  const statusOf = async (path: string, headers = {}) => (await use('PUT', path, headers, 'new')).status;

  test('is applied', async () => {
    const once = presign('PUT', '/bucket/once?If-None-Match=%2A');
    assert.deepEqual([await statusOf(once), await statusOf(once)], [200, 412]);
    const { etag } = (await expectPut(s3, '/bucket/once', 'old')).headers;
    const replace = presign('PUT', `/bucket/once?if-match=${encodeURIComponent(String(etag))}`);
    assert.deepEqual([await statusOf(replace), await statusOf(replace)], [200, 412]);
    assert.equal((await use('DELETE', presign('DELETE', '/bucket/once?If-Match=other'))).status, 412);
  });

  test('cannot be removed, changed or added', async () => {
    const url = presign('PUT', '/bucket/key?If-Match=other');
    const added = `${presign('PUT', '/bucket/key')}&If-Match=other`;
    for (const path of [url.replace('If-Match=other&', ''), url.replace('=other', '=another'), added])
      assert.equal((await use('PUT', path)).code, 'SignatureDoesNotMatch');
  });

  test('is not replaced by an unsigned header', async () => {
    const { etag } = (await s3('HEAD', '/bucket/key')).headers;
    assert.equal(await statusOf(presign('PUT', '/bucket/key?If-Match=other'), { 'if-match': etag }), 412);
  });

  test('is seen by policies, and needs the same permissions as the header', async () => {
    await s3('PUT', '/write-once');
    await deny('write-once', 's3:PutObject', { Null: { 's3:if-none-match': 'true' } });
    assert.equal(await statusOf(presign('PUT', '/write-once/a')), 403);
    assert.equal(await statusOf(presign('PUT', '/write-once/a?If-None-Match=%2A')), 200);
    const matching = presign('PUT', '/write-once/a?If-Match=other');
    await deny('write-once', 's3:PutObject', { StringEquals: { 's3:if-match': 'other' } });
    assert.equal(await statusOf(matching, { 'if-match': 'harmless' }), 403);
    await deny('write-once', 's3:GetObject');
    assert.equal(await statusOf(matching), 403);
  });

  test('is refused where it would be ignored or unsigned', async () => {
    await refused([501, 'NotImplemented'], 'PUT', '/bucket/key?tagging&If-Match=other', NO_TAGS);
    assert.equal((await use('POST', '/bucket?If-None-Match=%2A')).status, 501);
    const version2 = '/bucket/key?AWSAccessKeyId=a&Expires=99999999999&Signature=b&If-None-Match=%2A';
    assert.match((await use('PUT', version2)).text, /Version 2 cannot protect/);
  });
});

test('the body of a presigned GET is ignored', async () => {
  assert.equal((await use('GET', presign('GET', '/bucket/key'), {}, 'ignored')).text, 'hello');
});

test('an empty ACL and empty pairs of tags are ignored', async () => {
  await expectPut(s3, '/bucket/lax', 'x', { 'x-amz-acl': '', 'x-amz-tagging': 'a&&&b' });
  const { text } = await s3('GET', '/bucket/lax?tagging');
  assert.deepEqual(text.match(/(?<=<Key>)\w*/g), ['a', 'b']);
});

test('a bucket with an empty set of tags has none', async () => {
  assert.equal((await s3('PUT', '/bucket?tagging', NO_TAGS)).status, 204);
  await refused([404, 'NoSuchTagSet'], 'GET', '/bucket?tagging');
});

test('us-east-1 is not a location constraint, and EU is returned as it was given', async () => {
  const at = (location: string) => ({
    body: `<CreateBucketConfiguration><LocationConstraint>${location}</LocationConstraint></CreateBucketConfiguration>`,
  });
  await refused([400, 'InvalidLocationConstraint'], 'PUT', '/located', at('us-east-1'));
  assert.equal((await s3('PUT', '/located', at('EU'))).status, 200);
  assert.match((await s3('GET', '/located?location')).text, />EU</);
  for (const path of ['/located', '/located?list-type=2'])
    assert.equal(
      (await s3('GET', path, { region: 'eu-west-1' })).headers['x-amz-bucket-region'],
      'eu-west-1',
    );
});

test('a bypass of retention needs Object Lock', async () => {
  for (const value of ['true', 'false']) {
    const headers = { 'x-amz-bypass-governance-retention': value };
    await refused([400, 'InvalidArgument'], 'DELETE', '/bucket/key', { headers });
    const list = document('<Delete><Object><Key>key</Key></Object></Delete>', headers);
    await refused([400, 'InvalidArgument'], 'POST', '/bucket?delete', list);
  }
});

test('ListBuckets refuses a Region that neither AWS nor a bucket has', async () => {
  await refused([400, 'InvalidArgument'], 'GET', '/?bucket-region=eu-east-1');
  assert.equal((await s3('GET', '/?bucket-region=sa-east-1')).status, 200);
  await s3('PUT', '/own-region', { region: 'eu-east-1' });
  assert.match((await s3('GET', '/?bucket-region=eu-east-1')).text, /own-region/);
});

test('a delete marker has no tags, which only a caller who may list the bucket learns', async () => {
  await createVersioned('/marked', 'Enabled');
  await s3('DELETE', '/marked/key');
  await refused([405, 'MethodNotAllowed'], 'PUT', '/marked/key?tagging', NO_TAGS);
  for (const method of ['GET', 'DELETE'])
    await refused([405, 'MethodNotAllowed'], method, '/marked/key?tagging');
  await refused([404, 'NoSuchKey'], 'GET', '/marked/other?tagging');
  await refused([404, 'NoSuchKey'], 'GET', '/marked/key');
  await deny('marked', 's3:ListBucket');
  await refused([403, 'AccessDenied'], 'GET', '/marked/key?tagging');
});

test('a copy in a suspended bucket has the version null', async () => {
  await createVersioned('/suspended', 'Suspended');
  const { headers } = await s3('PUT', '/suspended/key', { headers: { 'x-amz-copy-source': 'bucket/key' } });
  assert.equal(headers['x-amz-version-id'], 'null');
});

test('the last page of uploads has the next markers', async () => {
  assert.match((await s3('GET', '/bucket?uploads')).text, /<NextKeyMarker.*<NextUploadIdMarker/);
  const [id] = /(?<=<UploadId>)[^<]+/.exec((await s3('POST', '/bucket/large?uploads')).text) ?? [];
  const { text } = await s3('GET', '/bucket?uploads');
  assert.ok(text.includes(`<NextKeyMarker>large</NextKeyMarker><NextUploadIdMarker>${id}<`), text);
});

async function beginUpload(path: string, headers = {}): Promise<string> {
  const [id] = /(?<=<UploadId>)[^<]+/.exec((await s3('POST', `${path}?uploads`, { headers })).text) ?? [];
  return `${path}?uploadId=${id}`;
}

const completion = (...parts: string[]) => ({
  body: `<CompleteMultipartUpload>${parts.map((part) => `<Part>${part}</Part>`).join('')}</CompleteMultipartUpload>`,
});

test('a common prefix is not the next marker of the last page of uploads', async () => {
  for (const key of ['tree/a/1', 'tree/b/1']) await beginUpload(`/bucket/${key}`);
  const list = '/bucket?uploads&prefix=tree%2F&delimiter=%2F';
  assert.doesNotMatch((await s3('GET', list)).text, /<NextKeyMarker>[^<]/);
  // AWS leaves this marker empty too, but a client needs it to reach the next page.
  assert.match((await s3('GET', `${list}&max-uploads=1`)).text, /<NextKeyMarker>tree\/a\/</);
});

test('the next part marker is the last part of the page, and is absent or 0 on an empty page', async () => {
  const upload = await beginUpload('/bucket/paged', { 'x-amz-checksum-algorithm': 'SHA256' });
  const sum = hash('sha256', 'x', 'base64');
  const { etag } = (await expectPut(s3, `${upload}&partNumber=1`, 'x', { 'x-amz-checksum-sha256': sum }))
    .headers;
  const next = async (path: string, headers = {}) =>
    /(?<=<NextPartNumberMarker>)\d+/.exec((await s3('GET', path, { headers })).text)?.[0];
  const ofUpload = [await next(upload), await next(`${upload}&part-number-marker=10`)];
  await s3(
    'POST',
    upload,
    completion(`<PartNumber>1</PartNumber><ETag>${etag}</ETag><ChecksumSHA256>${sum}</ChecksumSHA256>`),
  );
  const attributes = (marker: string) =>
    next('/bucket/paged?attributes', {
      'x-amz-object-attributes': 'ObjectParts',
      'x-amz-part-number-marker': marker,
    });
  const ofObject = [await attributes('0'), await attributes('10')];
  // AWS sends 0 in ListParts too, but with that marker the JavaScript SDK's paginator never ends.
  assert.deepEqual({ ofUpload, ofObject }, { ofUpload: ['1', undefined], ofObject: ['1', '0'] });
});

test("the JavaScript SDK's paginator lists each part once, and ends", async (t) => {
  const client = new S3Client({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials: readCredentials(server.credentialsFile),
    forcePathStyle: true,
  });
  t.after(() => client.destroy());
  const upload = await beginUpload('/bucket/paginator');
  const [, id] = upload.split('uploadId=');
  const listPages = async () => {
    const pages = [];
    const input = { Bucket: 'bucket', Key: 'paginator', UploadId: id };
    for await (const { Parts = [] } of paginateListParts({ client }, input)) {
      pages.push(Parts.map((part) => part.PartNumber));
      assert.ok(pages.length < 5, 'the paginator does not end');
    }
    return pages;
  };
  assert.deepEqual(await listPages(), [[]]);
  for (const number of [1, 2]) await expectPut(s3, `${upload}&partNumber=${number}`, 'x');
  assert.deepEqual(await listPages(), [[1, 2], []]);
});

test('an unknown upload is reported before a missing, empty or unordered list of parts', async () => {
  const unordered = [2, 1].map((number) => `<PartNumber>${number}</PartNumber><ETag>x</ETag>`);
  for (const request of [{}, completion(), completion(...unordered)])
    await refused([404, 'NoSuchUpload'], 'POST', '/bucket/key?uploadId=unknown', request);
});

test('answers and errors have both request ids', async () => {
  for (const path of ['/bucket/key', '/bucket/none']) {
    const { headers } = await s3('GET', path);
    assert.ok(headers['x-amz-request-id'] && headers['x-amz-id-2']);
  }
});

test('a wrong signature is answered with the string to sign, without secrets', async () => {
  const { accessKeyId } = readCredentials(server.credentialsFile);
  const credentials = { accessKeyId, secretAccessKey: 'wrong' };
  const text = await refused([403, 'SignatureDoesNotMatch'], 'GET', '/bucket/key', { credentials });
  assert.match(text, /<StringToSign>AWS4-HMAC-SHA256.*aws4_request.*[0-9a-f]{64}<\/StringToSign>/s);
  const old = await use('GET', `/bucket/key?AWSAccessKeyId=${accessKeyId}&Expires=99999999999&Signature=b`, {
    'x-amz-server-side-encryption-customer-key': 'secret',
  });
  assert.match(old.text, /<StringToSign>GET.*99999999999.*\/bucket\/key</s);
  assert.doesNotMatch(old.text, /secret/);
});

test('a wrong signature is answered with the canonical request, without tokens and customer keys', async () => {
  const { text } = await anyCaller(server)('sts:GetSessionToken', {});
  const credentials = { ...credentialsIn(text), secretAccessKey: 'wrong' };
  const headers = { 'x-amz-server-side-encryption-customer-key': 'secret' };
  const inHeader = await refused([403, 'SignatureDoesNotMatch'], 'GET', '/bucket/key', {
    credentials,
    headers,
  });
  const { host } = new URL(server.endpoint);
  const { path = '' } = aws4.sign({ service: 's3', host, path: '/bucket/key', signQuery: true }, credentials);
  const inQuery = (await use('GET', path)).text;
  for (const answer of [inHeader, inQuery]) {
    assert.match(answer, /<CanonicalRequest>GET.*\/bucket\/key.*host:127\.0\.0\.1:.*<\/CanonicalRequest>/s);
    assert.match(answer, /x-amz-security-token[:=]\.\.\./i);
    assert.doesNotMatch(answer, /secret|should have been/);
  }
});

test("without --dev, LocalStack's health check is a request for a bucket", async () => {
  assert.equal((await use('GET', '/_localstack/health')).code, 'NoSuchBucket');
});
