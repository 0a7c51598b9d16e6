/** Details of signatures, requests and responses on which clients rely with their default settings. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { AwsClient } from 'aws4fetch';
import { anyCaller, credentialsIn, element, policyOf } from '../support/any-service.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { expectPut, expectRefusal, type S3Call, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
let client: AwsClient;
before(async () => {
  server = await startServer({ args: ['--regions', 'us-east-1,eu-west-1'] });
  s3 = s3Caller(server);
  client = new AwsClient({ ...readCredentials(server.credentialsFile), region: 'us-east-1', retries: 0 });
  await s3('PUT', '/bucket');
});
after(() => server.stop());

const CLASS = 'x-amz-storage-class';
const LOCK = { 'x-amz-bucket-object-lock-enabled': 'true' };
const document = (body: string) => ({ body, headers: { 'content-md5': hash('md5', body, 'base64') } });
const textOf = async (path: string) => (await s3('GET', path)).text;
const presign = async (method: string, path: string) =>
  (await client.sign(server.endpoint + path, { method, aws: { service: 's3', signQuery: true } })).url;

async function startUpload(path: string, headers = {}) {
  const { text } = await s3('POST', `${path}?uploads`, { headers });
  const upload = `${path}?uploadId=${/<UploadId>(\w+)/.exec(text)?.[1]}`;
  const { etag } = (await expectPut(s3, `${upload}&partNumber=1`, 'x')).headers;
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
  return { upload, complete: () => s3('POST', upload, { body }) };
}

test('a plus in a query is signed as the space that the operation reads', async () => {
  await expectPut(s3, '/bucket/my%20table', 'x');
  const url = await presign('GET', '/bucket?prefix=my%20table');
  assert.match(await (await fetch(url.replace('%20', '+'))).text(), /<Key>my table</);
  const plus = await presign('GET', '/bucket?prefix=my%2Btable');
  assert.deepEqual([(await fetch(plus)).status, (await fetch(plus.replace('%2B', '+'))).status], [200, 403]);
});

test('a signed header keeps its meaning if it is split into two lines at a comma', async () => {
  await expectPut(s3, '/bucket/report', 'secret');
  await expectPut(s3, '/bucket/report%2Cpublic', 'public');
  await s3('PUT', '/bucket/split', {
    headers: { 'x-amz-copy-source': '/bucket/report,public' },
    alter: ({ headers }) => Object.assign(headers, { 'x-amz-copy-source': ['/bucket/report', 'public'] }),
  });
  assert.equal(await textOf('/bucket/split'), 'public');
});

test('the initiator of an upload is its ARN, or the account for a root', async () => {
  const Policy = policyOf({ Effect: 'Allow', Action: 's3:*', Resource: '*' });
  const { text } = await anyCaller(server)('sts:GetFederationToken', { Name: 'app', Policy });
  for (const [key, options, id] of [
    ['by-root', {}, '000000000000'],
    ['by-app', { credentials: credentialsIn(text) }, element(text, 'Arn')],
  ] as const) {
    const upload = element((await s3('POST', `/bucket/${key}?uploads`, options)).text, 'UploadId');
    for (const path of [`/bucket/${key}?uploadId=${upload}`, `/bucket?uploads&prefix=${key}`])
      assert.equal(element(await textOf(path), 'Initiator'), `<ID>${id}</ID>`);
  }
});

test('aws4fetch does not sign Content-Type, and Vault signs for / but posts to //', async () => {
  const form = { 'content-type': 'application/x-www-form-urlencoded' };
  for (const [service, body, headers] of [
    ['kms', '{}', { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': 'TrentService.ListKeys' }],
    ['iam', 'Action=ListUsers', form],
    ['sts', 'Action=GetCallerIdentity', form],
  ] as const)
    for (const path of ['/', '//']) {
      const signed = await client.sign(server.endpoint, { body, headers, aws: { service } });
      const response = await fetch(server.endpoint + path, { method: 'POST', body, headers: signed.headers });
      assert.equal(response.status, 200, await response.text());
    }
});

test('a POST may have its parameters in the query, which never overrides a body', async () => {
  const post = async (query: string, body = '') => {
    const request = { method: 'POST', body, aws: { service: 'iam' } };
    return (await client.fetch(`${server.endpoint}/${query}`, request)).text();
  };
  assert.match(await post('?Action=CreateUser&UserName=ann'), /<UserName>ann</);
  assert.match(await post('?Action=DeleteUser&UserName=ann', 'Action=GetUser'), /<GetUserResult>.*:root</);
  assert.match(await post('', 'Action=GetUser'), /MissingAction.*x-www-form-urlencoded/);
  for (const method of ['GET', 'POST']) {
    const unsigned = await fetch(`${server.endpoint}/?Action=GetSessionToken`, { method });
    assert.match(await unsigned.text(), /MissingAuthenticationToken/);
  }
});

test('a client that could not infer the service from the host is told to set it', async () => {
  assert.match(await (await client.fetch(`${server.endpoint}/bucket/a`)).text(), /names no service/);
});

test('a bucket can be created only in a Region that the server serves', async () => {
  const create = (region: string) =>
    s3('PUT', `/${region}`, {
      body: `<CreateBucketConfiguration><LocationConstraint>${region}</LocationConstraint></CreateBucketConfiguration>`,
    });
  assert.match((await create('eu-west-2')).text, /InvalidLocationConstraint/);
  assert.equal((await create('eu-west-1')).status, 200);
  assert.equal((await s3('GET', '/eu-west-1', { region: 'auto' })).status, 200);
});

test('an STS URL without an expiry is valid for 15 minutes', async () => {
  for (const [minutes, isValid] of [
    [0, true],
    [16, false],
  ] as const) {
    const datetime = new Date(Date.now() - minutes * 60_000).toISOString().replace(/[-:]|\.\d+/g, '');
    const aws = { service: 'sts', signQuery: true, datetime };
    assert.equal((await client.fetch(`${server.endpoint}/?Action=GetCallerIdentity`, { aws })).ok, isValid);
  }
});

test('the only unsigned x-amz- header that a presigned PUT may have is UNSIGNED-PAYLOAD', async () => {
  const url = await presign('PUT', '/bucket/url');
  for (const [name, value, status] of [
    ['x-amz-content-sha256', 'UNSIGNED-PAYLOAD', 200],
    ['x-amz-content-sha256', hash('sha256', 'x'), 403],
    ['x-amz-meta-a', 'UNSIGNED-PAYLOAD', 403],
  ] as const)
    assert.equal((await fetch(url, { method: 'PUT', body: 'x', headers: { [name]: value } })).status, status);
});

test('public-read is accepted exactly where the bucket policy makes the object public', async () => {
  const headers = { 'x-amz-acl': 'public-read' };
  const refused = (path: string, sent = headers) =>
    expectRefusal(s3, [400, 'AccessControlListNotSupported'], 'PUT', path, { headers: sent });
  await s3('PUT', '/rails');
  assert.match(await refused('/rails/public/a'), /bucket policy that allows s3:GetObject/);
  const on = (Effect: string, key: string, Condition?: object) => ({
    Effect,
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::rails/${key}`,
    Condition,
  });
  const Statement = [
    on('Allow', 'public/*'),
    on('Deny', 'public/secret'),
    on('Allow', 'office', { IpAddress: { 'aws:SourceIp': '127.0.0.1' } }),
  ];
  await s3('DELETE', '/rails?publicAccessBlock');
  await s3('PUT', '/rails?policy', { body: JSON.stringify({ Statement }) });
  await expectPut(s3, '/rails/public/a', 'x', headers);
  await expectPut(s3, '/rails/public/a?acl', '', headers);
  await expectPut(s3, '/rails/public/b', '', { ...headers, 'x-amz-copy-source': 'rails/public/a' });
  await startUpload('/rails/public/c', headers);
  for (const key of ['private', 'private?acl', 'public/secret', 'office', '?acl'])
    await refused(`/rails/${key}`);
  await refused('/rails/public/a', { 'x-amz-acl': 'public-read-write' });
  const block =
    '<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>';
  await s3('PUT', '/rails?publicAccessBlock', document(block));
  await refused('/rails/public/a');
});

test('a storage class is returned everywhere, and a copy has that of its request', async () => {
  const label = /<StorageClass>GLACIER_IR</;
  const { upload, complete } = await startUpload('/bucket/cold', { [CLASS]: 'GLACIER_IR' });
  for (const path of [upload, '/bucket?uploads']) assert.match(await textOf(path), label);
  await complete();
  for (const path of ['', '?list-type=2', '?versions']) assert.match(await textOf(`/bucket${path}`), label);
  const headers = { 'x-amz-object-attributes': 'StorageClass' };
  assert.match((await s3('GET', '/bucket/cold?attributes', { headers })).text, label);
  for (const source of [{}, { 'x-amz-copy-source': 'bucket/cold' }])
    for (const wanted of ['STANDARD_IA', undefined]) {
      await expectPut(s3, '/bucket/class', '', { ...source, ...(wanted && { [CLASS]: wanted }) });
      assert.equal((await s3('HEAD', '/bucket/class')).headers[CLASS], wanted);
    }
});

test('empty markers and limits count as absent, and listed times are whole seconds', async () => {
  const { upload } = await startUpload('/bucket/parts');
  await expectPut(s3, '/bucket/time', 'x');
  for (const path of [
    `${upload}&part-number-marker=&max-parts=`,
    '/?continuation-token=&bucket-region=&prefix=&max-buckets=',
    '/bucket?marker=&delimiter=&max-keys=',
    '/bucket?list-type=2&start-after=',
    '/bucket?versions&key-marker=&version-id-marker=',
    '/bucket?uploads&key-marker=&upload-id-marker=',
  ])
    assert.deepEqual(new Set((await textOf(path)).match(/\.\d+Z</g)), new Set(['.000Z<']), path);
  for (const path of ['/bucket/copy', `${upload}&partNumber=2`])
    assert.match((await expectPut(s3, path, '', { 'x-amz-copy-source': 'bucket/time' })).text, /\.000Z</);
});

test('metadata keeps a last byte that is a no-break space in ISO-8859-1', async () => {
  await fetch(await presign('PUT', '/bucket/meta?x-amz-meta-a=voilà'), { method: 'PUT' });
  assert.equal((await s3('HEAD', '/bucket/meta')).headers['x-amz-meta-a'], '=?UTF-8?Q?voil=C3=A0?=');
});

test('responses have the ARN of a bucket, and the dates of lifecycle rules', async () => {
  for (const method of ['PUT', 'HEAD'])
    assert.equal((await s3(method, '/rules')).headers['x-amz-bucket-arn'], 'arn:aws:s3:::rules');
  assert.match(await textOf('/'), /<BucketArn>arn:aws:s3:::rules</);
  const rule =
    '<ID>old</ID><Filter/><Status>Enabled</Status><Expiration><Days>9</Days></Expiration>' +
    '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>';
  await s3(
    'PUT',
    '/rules?lifecycle',
    document(`<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`),
  );
  const { upload, complete } = await startUpload('/rules/a');
  assert.equal((await s3('GET', upload)).headers['x-amz-abort-rule-id'], 'old');
  for (const { headers } of [await complete(), await complete()])
    assert.match(String(headers['x-amz-expiration']), /old/);
});

test('a large copy and a completed upload name their version and encryption', async () => {
  await s3('PUT', '/versions', { headers: LOCK });
  await expectPut(s3, '/bucket/large', Buffer.alloc(2 ** 21));
  const kms = { 'x-amz-server-side-encryption': 'aws:kms' };
  const copy = () => expectPut(s3, '/versions/a', '', { ...kms, 'x-amz-copy-source': 'bucket/large' });
  for (const write of [copy, copy, (await startUpload('/versions/a', kms)).complete]) {
    const written = await write();
    const read = await s3('HEAD', '/versions/a');
    for (const name of ['x-amz-version-id', 'x-amz-server-side-encryption-aws-kms-key-id'])
      assert.equal(written.headers[name], read.headers[name] ?? assert.fail(name));
  }
});

test('a malformed version id fails only its own entry of DeleteObjects', async () => {
  for (const key of ['a', 'b']) await expectPut(s3, `/bucket/${key}`, 'x');
  const body =
    '<Delete><Object><Key>a</Key><VersionId>v</VersionId></Object><Object><Key>b</Key></Object></Delete>';
  const { text } = await s3('POST', '/bucket?delete', document(body));
  assert.match(
    text,
    /<Key>b<\/Key><\/Deleted><Error><Key>a<\/Key><VersionId>v<\/VersionId><Code>NoSuchVersion/,
  );
  assert.deepEqual(
    [(await s3('HEAD', '/bucket/a')).status, (await s3('HEAD', '/bucket/b')).status],
    [200, 404],
  );
});

test('creating a bucket again succeeds only if it has the requested settings', async () => {
  const body =
    '<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags></CreateBucketConfiguration>';
  const requests = [{ headers: LOCK }, { headers: { 'x-amz-object-ownership': 'ObjectWriter' } }, { body }];
  for (const [i, request] of requests.entries()) {
    await expectRefusal(s3, [409, 'BucketAlreadyOwnedByYou'], 'PUT', '/bucket', request);
    await s3('PUT', `/again-${i}`, request);
    assert.equal((await s3('PUT', `/again-${i}`, request)).status, 200);
  }
});
