/** Through nginx with the shipped file, a client of a server from `init` can do all that it can directly. */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { Agent } from 'node:https';
import { Readable } from 'node:stream';
import { after, test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { GetPublicAccessBlockCommand, S3ControlClient } from '@aws-sdk/client-s3-control';
import { STS } from '@aws-sdk/client-sts';
import { Upload } from '@aws-sdk/lib-storage';
import aws4 from 'aws4';
import { send } from '../../s3/s3-raw.ts';
import { reservePorts } from '../../support/free-address.ts';
import { startNginx } from '../../support/nginx.ts';
import { sdkSettings, startProductionServer, toLoopback } from '../../support/production-server.ts';
import { requirePrograms } from '../../support/programs.ts';

// Subjects: packaging/nginx.conf src/platform/api/ src/s3/requests/
await requirePrograms('nginx');

const MIB = 1024 * 1024;
const port = await reservePorts();
const publicUrl = `https://keys.test:${port}`;
const listen = `127.0.0.1:${port + 1}`;
const server = await startProductionServer(
  `--public-url ${publicUrl} --listen ${listen} --trusted-proxies 127.0.0.1`,
);
after(() => server.stop());
const nginx = await startNginx({ publicUrl, listen, data: server.data });
after(() => nginx.stop());

const settings = sdkSettings(publicUrl, nginx.ca, server.credentials);
const s3 = new S3(settings);
const Bucket = 'papers';
await s3.createBucket({ Bucket });
const digestOf = async (Key: string, client = s3) =>
  hash('sha256', (await (await client.getObject({ Bucket, Key })).Body?.transformToByteArray()) ?? '');

const host = `${Bucket}.keys.test`;
const presign = (method: string, path: string) =>
  aws4.sign({ service: 's3', method, host: `${host}:${port}`, path, signQuery: true }, server.credentials)
    .path;
const request = (method: string, path = '', headers = {}, body = '', localAddress = '127.0.0.1') => {
  const agent = new Agent({ ca: nginx.ca, lookup: toLoopback, localAddress });
  return send({ protocol: 'https:', host, port, method, path, headers, agent, maxHeaderSize: MIB }, body);
};

test('KMS, IAM, STS and S3 Control accept signed calls, also those of a session', async () => {
  const kms = new KMS(settings);
  const KeyId = (await kms.createKey()).KeyMetadata?.KeyId;
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('secret') });
  assert.equal(Buffer.from((await kms.decrypt({ CiphertextBlob })).Plaintext ?? []).toString(), 'secret');
  assert.deepEqual((await new IAM(settings).listUsers()).Users, []);
  const { Credentials } = await new STS(settings).getSessionToken();
  const { AccessKeyId: accessKeyId = '', SecretAccessKey: secretAccessKey = '' } = Credentials ?? {};
  const credentials = { accessKeyId, secretAccessKey, sessionToken: Credentials?.SessionToken ?? '' };
  await new KMS({ ...settings, credentials }).describeKey({ KeyId });
  await assert.rejects(
    new S3ControlClient(settings).send(new GetPublicAccessBlockCommand({ AccountId: '000000000000' })),
    { name: 'NoSuchPublicAccessBlockConfiguration' },
  );
});

test('large objects pass whole, as a stream, in parts and under a customer’s key', async () => {
  const Body = randomBytes(11 * MIB);
  await s3.putObject({ Bucket, Key: 'whole', Body });
  await s3.putObject({ Bucket, Key: 'stream', Body: Readable.from([Body]), ContentLength: Body.length });
  await new Upload({ client: s3, params: { Bucket, Key: 'parts', Body } }).done();
  await s3.copyObject({ Bucket, Key: 'copy', CopySource: `${Bucket}/parts` });
  for (const key of ['whole', 'stream', 'copy']) assert.equal(await digestOf(key), hash('sha256', Body), key);
  const Rules = [{ BlockedEncryptionTypes: { EncryptionType: ['NONE' as const] } }];
  await s3.putBucketEncryption({ Bucket, ServerSideEncryptionConfiguration: { Rules } });
  const own = { Bucket, Key: 'own', SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
  await s3.putObject({ ...own, Body: 'secret' });
  assert.equal(await (await s3.getObject({ ...own, Range: 'bytes=1-3' })).Body?.transformToString(), 'ecr');
  assert.doesNotMatch(nginx.logged(), /temporary file|\[(?:crit|error)\]/);
});

test('a large upload that is refused gets the server’s error', async () => {
  await assert.rejects(s3.putObject({ Bucket: 'missing', Key: 'large', Body: Buffer.alloc(11 * MIB) }), {
    name: 'NoSuchBucket',
  });
});

test('unusual keys and metadata arrive unchanged, in both styles', async () => {
  const Metadata = { snake_case: 'a', 'with.dot': 'b', long: 'c'.repeat(1900) };
  for (const client of [s3, new S3({ ...settings, forcePathStyle: true })])
    for (const Key of ['a//b', '/a', 'a/./b/../c', 'a b+c%2Fd?e#f', 'folder/', 'ü'.repeat(512)]) {
      await client.putObject({ Bucket, Key, Body: Key, Metadata });
      assert.deepEqual((await client.headObject({ Bucket, Key })).Metadata, Metadata, Key);
      assert.equal((await client.listObjectsV2({ Bucket, Prefix: Key })).Contents?.[0]?.Key, Key);
      await client.deleteObject({ Bucket, Key });
    }
  // The guide names this exception.
  assert.equal((await request('GET', presign('GET', '/a')?.replace('/a', '/../a'))).status, 400);
});

test('presigned URLs work, and a page keeps its bytes and headers', async () => {
  const page = '<p>text</p>'.repeat(100);
  const stored = await request('PUT', presign('PUT', '/page'), { 'content-type': 'text/html' }, page);
  const disposition = 'x'.repeat(12_000);
  const url = presign('GET', `/page?response-content-disposition=${disposition}`);
  const { text, headers } = await request('GET', url, { 'accept-encoding': 'gzip' });
  assert.deepEqual(
    [text, headers.etag, headers['content-type'], headers['content-disposition']],
    [page, stored.headers.etag, 'text/html', disposition],
  );
  assert.equal((await request('GET', url, { 'if-none-match': headers.etag })).status, 304);
  assert.equal((await request('GET', '/healthz')).status, 200);
});

test('policies see the client’s address and TLS version, whatever the client claims', async () => {
  await s3.putObject({ Bucket, Key: 'office', Body: 'x' });
  const deny = (Condition: object) => ({
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::${Bucket}/office`,
    Condition,
  });
  const Statement = [
    deny({ NotIpAddress: { 'aws:SourceIp': '127.0.0.2/32' } }),
    deny({ NumericLessThan: { 's3:TlsVersion': '1.3' } }),
  ];
  await s3.putBucketPolicy({ Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
  const claims = {
    'x-forwarded-for': '127.0.0.2',
    'x-forwarded-proto': 'http',
    'x-amzn-tls-version': 'TLSv1.0',
  };
  const from = async (address: string) =>
    (await request('GET', presign('GET', '/office'), claims, '', address)).status;
  assert.deepEqual([await from('127.0.0.2'), await from('127.0.0.3')], [200, 403]);
});

test('if a proxy changes the host, the error shows the host that arrived', async (t) => {
  const url = `https://keys.test:${port + 2}`;
  const edit = (text: string) => text.replace('Host $http_host', 'Host $host');
  const faulty = await startNginx({ publicUrl: url, listen, data: server.data, edit });
  t.after(() => faulty.stop());
  const through = sdkSettings(url, faulty.ca, server.credentials);
  const message = /The Canonical String for this request should have been\n'POST\n\/\n.*\nhost:keys\.test\n/s;
  await assert.rejects(new KMS(through).listKeys(), { name: 'InvalidSignatureException', message });
  await assert.rejects(new STS(through).getCallerIdentity(), { name: 'SignatureDoesNotMatch', message });
  await assert.rejects(new S3(through).listObjectsV2({ Bucket }), {
    name: 'SignatureDoesNotMatch',
    CanonicalRequest: /\nhost:papers\.keys\.test\n/,
  });
});

test('nginx can end TLS and reach the server over plain HTTP, as the sizing guide describes', async (t) => {
  assert.equal((await server.run('admin set tls=off s3-customer-keys=http')).code, 0);
  await server.restart();
  const url = `https://keys.test:${port + 2}`;
  const edit = (text: string) => text.replace('proxy_pass https:', 'proxy_pass http:');
  const ending = await startNginx({ publicUrl: url, listen, data: server.data, edit });
  t.after(() => ending.stop());
  const client = new S3(sdkSettings(url, ending.ca, server.credentials));
  const own = { Bucket, Key: 'own', SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
  assert.equal(await (await client.getObject(own)).Body?.transformToString(), 'secret');
});
