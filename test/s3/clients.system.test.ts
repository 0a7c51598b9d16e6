/**
 * Requests as clients of S3 send them by default, captured from each: what changes nothing must not turn them
 * away.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { S3 } from '@aws-sdk/client-s3';
import aws4 from 'aws4';
import { startServer, type TestServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import {
  expectPut,
  expectRefusal,
  type Put,
  type Refused,
  type S3Call,
  type S3Options,
  type S3Reply,
  s3Caller,
  send,
} from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer({ args: ['--s3-domain', 's3.localhost'] });
  s3 = s3Caller(server);
  assert.equal((await s3('PUT', '/bucket')).status, 200);
  await put('/bucket/key', 'hello');
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const put: Put = (...request) => expectPut(s3, ...request);

/** A body of `x` with its CRC32 behind it. */
const trailing = (named: Readonly<Record<string, string>>): S3Options => ({
  body: '1\r\nx\r\n0\r\nx-amz-checksum-crc32:jNwWgw==\r\n\r\n',
  headers: {
    'X-Amz-Content-Sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'x-amz-decoded-content-length': '1',
    'x-amz-trailer': 'x-amz-checksum-crc32',
    ...named,
  },
});

const requests: readonly (readonly [client: string, method: string, path: string, S3Options?])[] = [
  [
    'AWS SDK for Java 2, GetObject',
    'GET',
    '/bucket/key',
    { headers: { 'x-amz-checksum-crc32': 'AAAAAA==', 'x-amz-te': 'append-md5' } },
  ],
  [
    'AWS SDK for C++ (Apache Arrow), GetObject',
    'GET',
    '/bucket/key',
    {
      headers: {
        'x-amz-api-version': '2006-03-01',
        'x-amz-checksum-mode': 'enabled',
        'content-type': 'application/xml',
      },
    },
  ],
  [
    'an SDK that asks for the restore status, ListObjectsV2',
    'GET',
    '/bucket?list-type=2',
    { headers: { 'x-amz-optional-object-attributes': 'RestoreStatus' } },
  ],
  [
    's3cmd, PutBucketNotificationConfiguration without a digest',
    'PUT',
    '/bucket?notification',
    { body: '<NotificationConfiguration/>' },
  ],
  [
    'a client that sends an empty Expect, PutObject',
    'PUT',
    '/bucket/expect',
    { body: 'x', headers: { Expect: '' } },
  ],
  ['Velero, PutObject', 'PUT', '/bucket/velero', { body: 'x', headers: { 'x-amz-tagging': '' } }],
  [
    'minio-go (restic, mc), PutObject over HTTP',
    'PUT',
    '/bucket/minio-go',
    {
      body: 'x',
      headers: { 'Content-Type': 'application/octet-stream' },
      unsigned: ['content-type'],
    },
  ],
  [
    'minio-go with TrailingHeaders, PutObject',
    'PUT',
    '/bucket/trailing',
    trailing({ 'x-amz-checksum-algorithm': 'CRC32' }),
  ],
  [
    'a client that wants bucket keys everywhere',
    'PUT',
    '/bucket/bucket-key',
    {
      body: 'x',
      headers: {
        'x-amz-server-side-encryption': 'AES256',
        'x-amz-server-side-encryption-bucket-key-enabled': 'true',
      },
    },
  ],
  [
    's3fs-fuse and s3cmd, CreateMultipartUpload before a copy',
    'POST',
    '/bucket/copy?uploads',
    { headers: { 'x-amz-metadata-directive': 'REPLACE' } },
  ],
  [
    'AWS CRT client, CreateMultipartUpload before a copy',
    'POST',
    '/bucket/copy?uploads',
    {
      headers: {
        'x-amz-tagging-directive': 'COPY',
        'x-amz-copy-source-if-match': '"x"',
        'x-amz-source-expected-bucket-owner': '123456789012',
      },
    },
  ],
  ['a browser behind a cache', 'GET', '/bucket/key?v=3&_=17'],
  ['s3cmd, PutObject', 'PUT', '/bucket/s3cmd', { body: 'x', headers: { 'x-amz-storage-class': 'STANDARD' } }],
];

describe('requests as sent by', () => {
  for (const [client, method, path, options] of requests)
    test(client, async () => {
      const reply = await s3(method, path, options);
      assert.equal(reply.status, 200, reply.text);
      if (method === 'GET' && path.startsWith('/bucket/key')) assert.equal(reply.text, 'hello');
    });
});

describe('presigned URLs', () => {
  const signedPath = (method: string, path: string) => {
    const { host } = new URL(server.endpoint);
    const request = { service: 's3', region: 'us-east-1', method, host, path, signQuery: true };
    return aws4.sign(request, readCredentials(server.credentialsFile)).path;
  };
  const presigned = (method: string, path: string, body = '') => {
    const { hostname, port, host } = new URL(server.endpoint);
    return send({ hostname, port, method, path: signedPath(method, path), headers: { host } }, body);
  };

  test('of the AWS SDK for JavaScript carry the checksum of an empty body', async () => {
    const query = 'x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32&x-id=PutObject';
    assert.equal((await presigned('PUT', `/bucket/url?${query}`, 'by URL')).status, 200);
    const read = await presigned('GET', '/bucket/url?x-amz-checksum-mode=ENABLED&x-id=GetObject');
    assert.deepEqual([read.status, read.text], [200, 'by URL']);
    const upload = await presigned('POST', '/bucket/url?uploads&x-amz-checksum-algorithm=SHA256');
    assert.equal(upload.headers['x-amz-checksum-algorithm'], 'SHA256');
  });

  test('with any other checksum store only that content', async () => {
    const id = /<UploadId>(\w+)/.exec((await presigned('POST', '/bucket/bound?uploads')).text)?.[1];
    const empty = 'x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32';
    const sha256 = (text: string) => encodeURIComponent(hash('sha256', text, 'base64'));
    for (const query of [
      'x-amz-checksum-crc32=NhCmhg%3D%3D&x-amz-sdk-checksum-algorithm=CRC32',
      `X-Amz-Checksum-Sha256=${sha256('hello')}`,
      `x-amz-checksum-sha256=${sha256('hello')}&${empty}`,
      `x-amz-checksum-sha256=${sha256('hello')}&partNumber=1&uploadId=${id}`,
    ]) {
      for (const other of ['other', ''])
        assert.equal((await presigned('PUT', `/bucket/bound?${query}`, other)).code, 'BadDigest', query);
      assert.equal((await presigned('PUT', `/bucket/bound?${query}`, 'hello')).status, 200, query);
    }
    assert.equal(
      (await presigned('PUT', `/bucket/bound?x-amz-checksum-sha256=${sha256('')}`, 'x')).status,
      200,
    );
    assert.equal(
      (await presigned('PUT', '/bucket/bound?x-amz-checksum-sha512=AAAA', 'x')).code,
      'NotImplemented',
    );
  });

  test('carry parameters of the client, which S3 ignores', async () => {
    for (const name of ['x-tenant', 'X-Trace-Id']) {
      const path = `/bucket/own?${name}=7`;
      assert.equal((await presigned('PUT', path, 'x')).status, 200, name);
      assert.equal((await presigned('POST', `${path}&uploads`)).status, 200, name);
      assert.equal((await presigned('DELETE', path)).status, 204, name);
    }
    assert.equal((await presigned('PUT', '/bucket/own?X-Amz-Tenant=7', 'x')).code, 'NotImplemented');
  });

  test('of version 2 of the AWS SDK for JavaScript repeat standard headers', async () => {
    const query = 'Content-Type=text%2Fplain&Cache-Control=no-cache';
    assert.equal((await presigned('PUT', `/bucket/url?${query}`, 'x')).status, 200);
  });

  test('of the AWS SDK for Go carry headers with capital letters', async () => {
    const query = 'X-Amz-Meta-Colour=red&X-Amz-Sdk-Checksum-Algorithm=CRC32';
    assert.equal((await presigned('PUT', `/bucket/url?${query}`, 'x')).status, 200);
    assert.equal((await s3('HEAD', '/bucket/url')).headers['x-amz-meta-colour'], 'red');
    const unchecked = await presigned('PUT', `/bucket/url?X-Amz-Content-SHA256=${'0'.repeat(64)}`, 'x');
    assert.equal(unchecked.code, 'NotImplemented');
    assert.equal(
      (await presigned('GET', '/bucket/url?X-Amz-Expected-Bucket-Owner=111111111111')).status,
      403,
    );
  });

  test('carry headers, which take effect', async () => {
    const written = await presigned('PUT', '/bucket/url?x-amz-meta-colour=bl%C3%BCe&x-amz-acl=private', 'x');
    assert.equal(written.status, 200, written.text);
    const { headers } = await s3('HEAD', '/bucket/url');
    assert.equal(headers['x-amz-meta-colour'], '=?UTF-8?Q?bl=C3=BCe?=');
    assert.equal(
      (await presigned('PUT', '/bucket/url?x-amz-acl=public-read', 'x')).code,
      'AccessControlListNotSupported',
    );
    for (const wrong of ['x-amz-meta-a=b%0D%0Aset-cookie:c', 'x-amz-meta-a%0Ab=c'])
      assert.equal((await presigned('PUT', `/bucket/url?${wrong}`, 'x')).code, 'InvalidArgument', wrong);
  });

  test('accept non-ASCII headers, which are returned byte for byte', async () => {
    for (const bytes of [Buffer.from('attachment; filename="日本.txt"'), Buffer.from([0xfc])]) {
      const sent = bytes.toString('latin1');
      const headers = { 'Content-Disposition': sent };
      const url = server.endpoint + signedPath('PUT', '/bucket/name');
      assert.equal((await fetch(url, { method: 'PUT', headers, body: 'hello' })).status, 200);
      for (const [status, method, range] of [
        [200, 'HEAD'],
        [200, 'GET'],
        [206, 'GET', 'bytes=1-2'],
      ] as const) {
        const reply = await s3(method, '/bucket/name', range && { headers: { Range: range } });
        assert.deepEqual([reply.status, reply.headers['content-disposition']], [status, sent]);
      }
    }
    const wanted = (text: string) =>
      s3('GET', `/bucket/name?response-content-disposition=${encodeURIComponent(text)}`);
    assert.equal((await wanted('ü')).headers['content-disposition'], 'ü');
    for (const text of ['日本', 'a\r\nb', '\0']) assert.equal((await wanted(text)).code, 'InvalidArgument');
  });
});

test('a bucket in the host name', async () => {
  const { hostname, port } = new URL(server.endpoint);
  const inHost = (method: string, path: string, body = '') => {
    const request = {
      service: 's3',
      region: 'us-east-1',
      method,
      host: `bucket.s3.localhost:${port}`,
      path,
      body,
    };
    const { headers } = aws4.sign(request, readCredentials(server.credentialsFile));
    return send({ hostname, port, method, path, headers }, body);
  };
  assert.equal((await inHost('PUT', '/bucket/by-host', 'x')).status, 200);
  assert.equal((await s3('GET', '/bucket/bucket/by-host')).text, 'x');
  assert.match((await inHost('GET', '/?list-type=2&prefix=bucket')).text, /<Key>bucket\/by-host<\/Key>/);
  assert.equal((await inHost('GET', '/key')).text, 'hello');
});

test('reading a feature that Lockholm lacks reports that it is not in use', async () => {
  const credentials = readCredentials(server.credentialsFile);
  const client = new S3({ endpoint: server.endpoint, region: 'us-east-1', credentials });
  const object = { Bucket: 'bucket', Key: 'key' };
  const { Annotations, AnnotationCount } = await client.listObjectAnnotations(object);
  assert.deepEqual([Annotations, AnnotationCount], [[], 0]);
  await assert.rejects(client.listObjectAnnotations({ ...object, Key: 'none' }), { name: 'NoSuchKey' });
  await assert.rejects(client.getObjectAnnotation({ ...object, AnnotationName: 'a' }), {
    name: 'NoSuchAnnotation',
  });
  await refused([404, 'MetadataConfigurationNotFound'], 'GET', '/bucket?metadataConfiguration');
  await refused([405, 'V1APIsNotAllowed'], 'GET', '/bucket?metadataTable');
  assert.match((await s3('GET', '/bucket?default-storage-class')).text, /<DefaultStorageClass>STANDARD</);
  await refused([501, 'NotImplemented'], 'PUT', '/bucket/key?annotation&annotationName=a');
});

describe('options that change the outcome are honoured or refused', () => {
  test('a checksum that does not use the declared algorithm', async () => {
    const named = { 'x-amz-sdk-checksum-algorithm': 'CRC32C' };
    await refused([400, 'InvalidRequest'], 'PUT', '/bucket/key', trailing(named));
  });

  test('encryption headers in a request that encrypts nothing', async () => {
    for (const method of ['GET', 'DELETE'])
      await refused([400, 'InvalidArgument'], method, '/bucket/key', {
        headers: { 'x-amz-server-side-encryption': 'aws:kms' },
      });
    const customer = { 'x-amz-server-side-encryption-customer-algorithm': 'AES256' };
    await refused([400, 'InvalidArgument'], 'GET', '/bucket/key', { headers: customer });
  });

  test('conditions that a write does not support', async () => {
    const conditions = { 'If-Unmodified-Since': 'Mon, 01 Jan 2024 00:00:00 GMT' };
    await refused([501, 'NotImplemented'], 'PUT', '/bucket/key', { body: 'x', headers: conditions });
    await refused([501, 'NotImplemented'], 'DELETE', '/bucket', { headers: { 'If-Match': '"x"' } });
    assert.equal((await s3('GET', '/bucket/key')).text, 'hello');
  });

  test('a range of an object that has changed', async () => {
    const range = async (state: string) =>
      (await s3('GET', '/bucket/key', { headers: { Range: 'bytes=0-1', 'If-Range': state } })).text;
    assert.equal(await range(`"${hash('md5', 'hello')}"`), 'he');
    assert.equal(await range('"other"'), 'hello');
    assert.equal(await range('Mon, 01 Jan 2024 00:00:00 GMT'), 'hello');
  });

  test('a content encoding, which is returned unchanged', async () => {
    const kept: readonly (readonly [string, string | undefined])[] = [
      ['deflate, gzip', 'deflate, gzip'],
      ['gzip,  br', 'gzip,  br'],
      ['identity', 'identity'],
      ['gzip, aws-chunked', 'gzip'],
      ['aws-chunked, aws-chunked', undefined],
    ];
    for (const [sent, expected] of kept) {
      await put('/bucket/encoding', 'x', { 'Content-Encoding': sent });
      assert.equal((await s3('HEAD', '/bucket/encoding')).headers['content-encoding'], expected);
    }
  });
});

/** The checksums are those that AWS answers for the same texts. */
describe('objects uploaded without a checksum', () => {
  test('are given one, and are listed with its algorithm', async () => {
    assert.equal((await s3('PUT', '/summed')).status, 200);
    const computed = ['qUVrWYOrIAM=', 'FULL_OBJECT'];
    const other = hash('sha256', 'test data..', 'base64');
    const checksumOf = ({ headers }: S3Reply) => [
      headers['x-amz-checksum-crc64nvme'],
      headers['x-amz-checksum-type'],
    ];
    const requests: readonly Record<string, string>[] = [
      {},
      { 'Content-MD5': hash('md5', 'test data..', 'base64') },
      { 'x-amz-checksum-algorithm': 'SHA256' },
      { 'x-amz-server-side-encryption': 'aws:kms' },
      { 'x-amz-server-side-encryption': 'aws:kms:dsse' },
    ];
    for (const [i, headers] of requests.entries()) {
      assert.deepEqual(checksumOf(await put(`/summed/${i}`, 'test data..', headers)), computed);
      for (const method of ['GET', 'HEAD'])
        assert.deepEqual(
          checksumOf(await s3(method, `/summed/${i}`, { headers: { 'x-amz-checksum-mode': 'ENABLED' } })),
          computed,
        );
    }
    const wanted = { headers: { 'x-amz-object-attributes': 'Checksum' } };
    assert.match(
      (await s3('GET', '/summed/0?attributes', wanted)).text,
      /<Checksum><ChecksumCRC64NVME>qUVrWYOrIAM=<\/ChecksumCRC64NVME><ChecksumType>FULL_OBJECT</,
    );
    await put('/summed/0', 'test data..', { 'x-amz-checksum-sha256': other });
    for (const query of ['', '?list-type=2', '?versions']) {
      const { text } = await s3('GET', `/summed${query}`);
      const named = text.matchAll(
        /<\/ETag><ChecksumAlgorithm>(.*?)<\/ChecksumAlgorithm><ChecksumType>FULL_OBJECT<\/ChecksumType><Size>/g,
      );
      assert.deepEqual(
        Array.from(named, ([, algorithm]) => algorithm),
        ['SHA256', ...requests.slice(1).map(() => 'CRC64NVME')],
        text,
      );
    }
  });

  test('are given one in multipart uploads too', async () => {
    const path = '/bucket/in-parts';
    const begun = await s3('POST', `${path}?uploads`);
    assert.equal(begun.headers['x-amz-checksum-algorithm'], undefined);
    const upload = `${path}?uploadId=${/<UploadId>(.*?)</.exec(begun.text)?.[1]}`;
    const silent = await put(`${upload}&partNumber=1`, 'aaa');
    assert.equal(silent.headers['x-amz-checksum-crc64nvme'], undefined);
    const given = { 'x-amz-checksum-crc32c': '45fn2Q==' };
    const part = await put(`${upload}&partNumber=1`, 'aaa', given);
    assert.equal(part.headers['x-amz-checksum-crc32c'], '45fn2Q==');
    assert.doesNotMatch((await s3('GET', upload)).text, /Checksum/);

    const listOf = (sum: string) =>
      `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.etag}</ETag>${sum}</Part></CompleteMultipartUpload>`;
    const body = listOf('');
    const withSum = listOf('<ChecksumCRC32C>45fn2Q==</ChecksumCRC32C>');
    await refused([400, 'InvalidPart'], 'POST', upload, { body: withSum });
    const type = { 'x-amz-checksum-type': 'FULL_OBJECT' };
    await refused([400, 'InvalidRequest'], 'POST', upload, { body, headers: type });
    const wrong = { 'x-amz-checksum-crc64nvme': 'qUVrWYOrIAM=' };
    await refused([400, 'BadDigest'], 'POST', upload, { body, headers: wrong });
    const ignored = { 'x-amz-checksum-crc32c': 'AAAAAA==' };
    assert.match(
      (await s3('POST', upload, { body, headers: ignored })).text,
      /<ChecksumCRC64NVME>Rnr2\/5P7Gsk=<\/ChecksumCRC64NVME><ChecksumType>FULL_OBJECT</,
    );
    const { headers } = await s3('HEAD', path, { headers: { 'x-amz-checksum-mode': 'ENABLED' } });
    assert.equal(headers['x-amz-checksum-crc64nvme'], 'Rnr2/5P7Gsk=');
    assert.match((await s3('GET', '/bucket?prefix=in-parts')).text, /<ChecksumAlgorithm>CRC64NVME</);
  });
});
