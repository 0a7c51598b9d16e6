/** Requests with one wrong document, header or parameter each, and the error that S3 gives for them. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, test } from 'node:test';
import { writeXml, type XmlElement } from '../../src/platform/api/rest-xml/xml.ts';
import { element, policyOf, succeeded } from '../support/any-service.ts';
import { startServer } from '../support/server.ts';
import { s3Caller } from './s3-raw.ts';

const server = await startServer({ args: ['--s3-customer-keys', 'http'] });
after(() => server.stop());
const s3 = s3Caller(server);

type Headers = Readonly<Record<string, string>>;
const md5 = (body: string | Buffer) => hash('md5', body, 'base64');

/** `line` is the method and the path. A body gets its digest. */
function send(line: string, headers: Headers = {}, body = '') {
  const [method = '', path = ''] = line.split(' ');
  return s3(method, path, {
    body,
    headers: { ...(body !== '' && { 'Content-MD5': md5(body) }), ...headers },
  });
}
const call = async (...request: Parameters<typeof send>) => succeeded(await send(...request));

async function refuses(code: string, ...request: Parameters<typeof send>): Promise<void> {
  const reply = await send(...request);
  assert.equal(reply.code, code, `${JSON.stringify(request).slice(0, 500)}: ${reply.text}`);
}

const ACCOUNT = '000000000000';
const SSE = 'x-amz-server-side-encryption';
const MODE = 'x-amz-object-lock-mode';
const UNTIL = 'x-amz-object-lock-retain-until-date';
const HOLD = 'x-amz-object-lock-legal-hold';
const [PAST, FUTURE] = ['2001-01-01T00:00:00.000Z', '2101-01-01T00:00:00.000Z'];
const KMSKeyArn = `arn:aws:kms:us-east-1:${ACCOUNT}:key/00000000-0000-4000-8000-000000000000`;
const COPY = { 'x-amz-copy-source': 'plain/key' };
const Tag = { Key: 'a', Value: 'b' };

await call('PUT /locked', { 'x-amz-bucket-object-lock-enabled': 'true' });
for (const bucket of ['plain', 'with.dot']) await call(`PUT /${bucket}`);
for (const bucket of ['plain', 'locked']) await call(`PUT /${bucket}/key`, {}, 'text');
await call('PUT /locked/held', { [HOLD]: 'ON' }, 'text');

const rule = (more: XmlElement) => ({
  Rule: { Status: 'Enabled', Filter: {}, Expiration: { Days: '400' }, ...more },
});
const cors = (more: XmlElement) => ({
  CORSRule: { AllowedMethod: 'GET', AllowedOrigin: 'https://a.example', ...more },
});
const tier = (Days: string) => ({ Tiering: { AccessTier: 'ARCHIVE_ACCESS', Days } });
const retention = (period: XmlElement) => ({ Rule: { DefaultRetention: { Mode: 'GOVERNANCE', ...period } } });
const exportTo = (Bucket: string) => ({
  DataExport: { OutputSchemaVersion: 'V_1', Destination: { S3BucketDestination: { Format: 'CSV', Bucket } } },
});

/** A path, the root element, a valid document, and for each error the changes that cause it. */
const documents: readonly [string, string, XmlElement, Record<string, readonly XmlElement[]>?][] = [
  [
    '/plain?lifecycle',
    'LifecycleConfiguration',
    rule({}),
    {
      MalformedXML: [
        { Rule: [] },
        rule({ Status: 'enabled' }),
        rule({ Filter: { Prefix: 'a', And: { Tag } } }),
        rule({ Filter: { ObjectSizeLessThan: 'ten' } }),
        rule({ Expiration: { Days: 'ten' } }),
        rule({ Expiration: { ExpiredObjectDeleteMarker: 'yes' } }),
        rule({ NoncurrentVersionExpiration: {} }),
        rule({ Transition: { StorageClass: 'GLACIER', Days: '1', Date: FUTURE } }),
        rule({ NoncurrentVersionTransition: { StorageClass: 'TAPE', NoncurrentDays: '1' } }),
      ],
      InvalidRequest: [
        rule({ Filter: { Tag }, AbortIncompleteMultipartUpload: { DaysAfterInitiation: '1' } }),
        rule({ Filter: { Tag }, Expiration: { ExpiredObjectDeleteMarker: 'true' } }),
        rule({ Filter: { And: { Tag: [Tag, Tag] } } }),
        rule({ Transition: { StorageClass: 'GLACIER', Date: FUTURE } }),
      ],
      InvalidArgument: [rule({ NoncurrentVersionExpiration: { NewerNoncurrentVersions: '101' } })],
    },
  ],
  [
    '/plain?cors',
    'CORSConfiguration',
    cors({}),
    {
      MalformedXML: [cors({ MaxAgeSeconds: '-1' })],
      InvalidRequest: [
        { CORSRule: Array(101).fill(cors({}).CORSRule) },
        cors({ AllowedHeader: '**' }),
        cors({ AllowedOrigin: '**' }),
      ],
    },
  ],
  [
    '/plain?intelligent-tiering&id=a',
    'IntelligentTieringConfiguration',
    { Id: 'a', Status: 'Enabled', ...tier('90') },
    {
      MalformedXML: [{ Id: 'b' }, { Id: [] }, { Status: 'On' }, { Tiering: [] }, tier('ten')],
      InvalidArgument: [tier('89'), tier('731')],
    },
  ],
  [
    '/plain?analytics&id=a',
    'AnalyticsConfiguration',
    { Id: 'a', StorageClassAnalysis: {} },
    { InvalidArgument: [{ StorageClassAnalysis: exportTo('name') }] },
  ],
  [
    '/plain?encryption',
    'ServerSideEncryptionConfiguration',
    { Rule: {} },
    {
      MalformedXML: [{ Rule: [] }],
      InvalidArgument: [
        { Rule: { ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'AES256', KMSMasterKeyID: 'a' } } },
      ],
    },
  ],
  [
    '/locked?object-lock',
    'ObjectLockConfiguration',
    { ObjectLockEnabled: 'Enabled' },
    {
      MalformedXML: [{ ObjectLockEnabled: 'Disabled' }, retention({ Days: 'ten' })],
      InvalidArgument: [retention({ Years: '101' })],
    },
  ],
  [
    '/plain?accelerate',
    'AccelerateConfiguration',
    { Status: 'Enabled' },
    { MalformedXML: [{ Status: 'On' }] },
  ],
  [
    '/locked?versioning',
    'VersioningConfiguration',
    { Status: 'Enabled' },
    { MalformedXML: [{ Status: 'On' }] },
  ],
  [
    '/locked/key?retention',
    'Retention',
    {},
    { InvalidArgument: [{ Mode: 'GOVERNANCE', RetainUntilDate: PAST }] },
  ],
  ['/locked/held?legal-hold', 'LegalHold', { Status: 'ON' }],
  ['/plain?tagging', 'Tagging', { TagSet: { Tag } }, { MalformedXML: [{ TagSet: { Tag: { Key: 'a' } } }] }],
  ['/plain/key?tagging', 'Tagging', { TagSet: { Tag } }],
  ['/plain?ownershipControls', 'OwnershipControls', { Rule: { ObjectOwnership: 'BucketOwnerEnforced' } }],
  ['/plain?publicAccessBlock', 'PublicAccessBlockConfiguration', {}],
  ['/plain?logging', 'BucketLoggingStatus', {}],
];

for (const [path, root, valid, errors = {}] of documents)
  test(`PUT ${path} takes only a valid document that matches its digest`, async () => {
    await call(`PUT ${path}`, {}, writeXml(root, valid));
    await refuses('BadDigest', `PUT ${path}`, { 'Content-MD5': md5('other') }, writeXml(root, valid));
    for (const [code, changes] of Object.entries(errors))
      for (const change of changes)
        await refuses(code, `PUT ${path}`, {}, writeXml(root, { ...valid, ...change }));
  });

test('other documents are refused for their content, their headers or their target', async () => {
  const long = 'a'.repeat(65);
  const toKms = (members: XmlElement) => writeXml('ObjectEncryption', { 'SSE-KMS': members });
  const deleting = (object: XmlElement) => writeXml('Delete', { Object: object });
  const policy = (more: object) =>
    policyOf({ Effect: 'Deny', Principal: '*', Action: 's3:GetObjectAcl', Resource: '*', ...more });
  const acl = { Owner: { ID: ACCOUNT }, AccessControlList: { Grant: { Permission: 'READ' } } };
  const completing = (Part: XmlElement) => writeXml('CompleteMultipartUpload', { Part });
  const minimum = { 'x-amz-transition-default-minimum-object-size': 'small' };
  for (const [code, line, body, headers] of [
    ['InvalidArgument', 'PUT /plain?metrics', writeXml('MetricsConfiguration', { Id: 'a' })],
    ['InvalidArgument', `PUT /plain?metrics&id=${long}`, writeXml('MetricsConfiguration', { Id: long })],
    [
      'InvalidRequest',
      'PUT /with.dot?accelerate',
      writeXml('AccelerateConfiguration', { Status: 'Enabled' }),
    ],
    ['InvalidRequest', 'PUT /plain?lifecycle', writeXml('LifecycleConfiguration', rule({})), minimum],
    ['InvalidRequest', 'PUT /plain/key?legal-hold', writeXml('LegalHold', { Status: 'ON' })],
    ['InvalidRequest', 'PUT /plain/key?encryption', '<ObjectEncryption/>'],
    ['MalformedXML', 'PUT /plain/key?encryption', toKms({})],
    ['InvalidRequest', 'PUT /plain/key?encryption', toKms({ KMSKeyArn, BucketKeyEnabled: 'yes' })],
    ['BadDigest', 'PUT /plain/key?encryption', toKms({ KMSKeyArn }), { 'Content-MD5': md5('') }],
    ['AccessDenied', 'PUT /locked/held?encryption', toKms({ KMSKeyArn })],
    ['MalformedXML', 'POST /plain?delete', deleting({ Key: '' })],
    ['KeyTooLongError', 'POST /plain?delete', deleting({ Key: 'a'.repeat(1025) })],
    ['InvalidArgument', 'POST /plain?delete', deleting({ Key: 'a', LastModifiedTime: 'never' })],
    [
      'InvalidArgument',
      'POST /plain?delete',
      deleting({ Key: 'a' }),
      { 'x-amz-bypass-governance-retention': 'true' },
    ],
    ['MalformedPolicy', 'PUT /plain?policy', policy({ Sid: 'a'.repeat(20_480) })],
    ['MalformedPolicy', 'PUT /plain?policy', policy({ Action: [] })],
    ['MalformedPolicy', 'PUT /plain?policy', policy({ Resource: [] })],
    ['BadDigest', 'PUT /plain?policy', policy({}), { 'Content-MD5': md5('') }],
    [
      'XAmzContentSHA256Mismatch',
      'PUT /plain?policy',
      policy({}),
      { 'X-Amz-Content-Sha256': hash('sha256', '') },
    ],
    [
      'InvalidRequest',
      'PUT /plain?policy',
      policy({}),
      { 'X-Amz-Content-Sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER' },
    ],
    ['MalformedACLError', 'PUT /plain?acl', writeXml('AccessControlPolicy', acl)],
    ['UnexpectedContent', 'PUT /plain?acl', 'text', { 'x-amz-acl': 'private' }],
    ['MalformedXML', 'POST /plain/key?uploadId=a', completing({ PartNumber: '1' })],
    ['NoSuchUpload', 'POST /plain/none?uploadId=a', completing({ PartNumber: '1', ETag: 'a' })],
  ] as const)
    await refuses(code, line, headers, body);
});

test('uploads, copies and multipart uploads refuse the same wrong headers', async () => {
  const withContext = (json: string) => ({ [SSE]: 'aws:kms', [`${SSE}-context`]: btoa(json) });
  for (const [code, headers] of [
    ['InvalidRequest', { 'x-amz-acl': 'private', 'x-amz-grant-read': `id=${ACCOUNT}` }],
    ['InvalidArgument', { 'x-amz-grant-read': ACCOUNT }],
    ['InvalidArgument', { [SSE]: 'DES' }],
    ['NotImplemented', { [SSE]: 'aws:fsx' }],
    ['InvalidArgument', { [`${SSE}-bucket-key-enabled`]: 'yes' }],
    ...['{', '["a"]', '{"a":1}'].map((json) => ['InvalidArgument', withContext(json)] as const),
    ['InvalidArgument', { [HOLD]: 'YES' }],
    ['InvalidArgument', { [MODE]: 'STRICT', [UNTIL]: FUTURE }],
    ['InvalidArgument', { [MODE]: 'GOVERNANCE', [UNTIL]: PAST }],
    ['InvalidArgument', { 'x-amz-tagging': 'a=%zz', 'x-amz-tagging-directive': 'REPLACE' }],
  ] as const) {
    await refuses(code, 'PUT /locked/new', headers, 'text');
    await refuses(code, 'PUT /locked/new', { ...headers, ...COPY });
    await refuses(code, 'POST /locked/new?uploads', headers);
  }
});

test('wrong parameters and headers of other requests are refused', async () => {
  const key = Buffer.alloc(32);
  const customer = {
    [`${SSE}-customer-algorithm`]: 'AES256',
    [`${SSE}-customer-key`]: key.toString('base64'),
  };
  for (const [code, line, headers] of [
    ['NotImplemented', 'PUT /plain/new', { 'If-None-Match': '"a"' }],
    ['InvalidArgument', 'PUT /plain/new', { 'If-None-Match': '*', 'If-Match': '"a"' }],
    ['NotImplemented', 'PUT /plain/new', { 'x-amz-copy-source': 'arn:aws:s3:::plain/key' }],
    ['InvalidRequest', 'POST /plain/new?uploads', { 'x-amz-checksum-type': 'COMPOSITE' }],
    ['InvalidRequest', 'POST /plain/new?uploads', { [HOLD]: 'ON' }],
    ['InvalidRequest', 'DELETE /plain/new', customer],
    ['InvalidRequest', 'GET /plain/key?attributes', { ...customer, 'x-amz-object-attributes': 'ETag' }],
    ['InvalidArgument', 'GET /plain/key?attributes', { 'x-amz-object-attributes': 'Colour' }],
    ['InvalidRequest', 'GET /plain/key?partNumber=1', { Range: 'bytes=0-1' }],
    ['InvalidPartNumber', 'GET /plain/key?partNumber=2'],
    ['NoSuchObjectLockConfiguration', 'GET /locked/key?legal-hold'],
    ['InvalidArgument', 'GET /?continuation-token=a'],
    ['InvalidArgument', 'GET /plain?list-type=2&continuation-token=a'],
    ['InvalidArgument', 'GET /plain?encoding-type=hex'],
    ['InvalidArgument', 'GET /plain?prefix=%00'],
    ['InvalidArgument', 'GET /plain?max-keys=-1'],
    ['InvalidArgument', 'POST /plain?rekey&marker=a'],
    ['InvalidArgument', 'GET /plain/key?AWSAccessKeyId=a'],
    ['InvalidBucketOwnerAWSAccountID', 'GET /plain', { 'x-amz-expected-bucket-owner': 'me' }],
  ] as const)
    await refuses(code, line, headers);
});

test('a rekey refuses a prefix that no key can have', () =>
  refuses(
    'InvalidArgument',
    `POST /plain?rekey&prefix=%00&marker=${Buffer.from(':').toString('base64url')}`,
  ));

test('S3 Control needs the ARN of a bucket, and tags to add or remove', async () => {
  const tags = '/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Aplain';
  const account = { 'x-amz-account-id': ACCOUNT };
  await call(`GET ${tags}`, account);
  await refuses('InvalidRequest', 'GET /v20180820/tags/plain', account);
  await refuses('InvalidRequest', `DELETE ${tags}`, account);
  await refuses('MalformedXML', `POST ${tags}`, account, '<TagResourceRequest/>');
});

test('a page of no keys is not truncated, and a whole object is its own first part', async () => {
  for (const listing of ['list-type=2', 'versions'])
    assert.equal(element(await call(`GET /plain?${listing}&max-keys=0`), 'IsTruncated'), 'false');
  assert.equal(await call('GET /plain/key?partNumber=1'), 'text');
});

test('an allowed origin without a wildcard must match exactly', async () => {
  await call('PUT /with.dot?cors', {}, writeXml('CORSConfiguration', cors({})));
  const allowed = async (Origin: string) =>
    (await send('GET /with.dot', { Origin })).headers['access-control-allow-origin'];
  assert.equal(await allowed('https://a.example'), 'https://a.example');
  assert.equal(await allowed('https://a.example.https://a.example'), undefined);
});

test('an object expires on the date of the rule that its size matches', async () => {
  const small = rule({ Filter: { ObjectSizeLessThan: '2' }, Expiration: { Date: FUTURE } });
  const markers = rule({ Expiration: { ExpiredObjectDeleteMarker: 'true' } });
  await call(
    'PUT /with.dot?lifecycle',
    {},
    writeXml('LifecycleConfiguration', { Rule: [markers.Rule, small.Rule] }),
  );
  assert.equal(element(await call('GET /with.dot?lifecycle'), 'Date'), FUTURE);
  const expiry = async (body: string) =>
    (await send('PUT /with.dot/key', {}, body)).headers['x-amz-expiration'];
  assert.match(String(await expiry('a')), /01 Jan 2101/);
  assert.equal(await expiry('ab'), undefined);
});

test('a conditional copy of an object onto itself does not undo a change of its tags', async () => {
  const { etag = '' } = (await send('PUT /plain/self', {}, 'text')).headers;
  const path = `/plain/self?uploadId=${element(await call('POST /plain/self?uploads'), 'UploadId')}`;
  await call(`PUT ${path}&partNumber=1`, { 'x-amz-copy-source': 'plain/self' });
  await call('PUT /plain/self?tagging', {}, writeXml('Tagging', { TagSet: { Tag } }));
  const parts = writeXml('CompleteMultipartUpload', { Part: { PartNumber: '1', ETag: etag } });
  await refuses('ConditionalRequestConflict', `POST ${path}`, { 'If-Match': etag }, parts);
});

test('a trailer with an unknown checksum is refused, and not ignored', async () => {
  const headers = {
    'X-Amz-Content-Sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'Content-Encoding': 'aws-chunked',
    'x-amz-decoded-content-length': '1',
    'x-amz-trailer': 'x-amz-checksum-adler32',
  };
  const body = '1\r\na\r\n0\r\nx-amz-checksum-adler32:AGIAYg==\r\n\r\n';
  assert.match(
    (await s3('PUT', '/plain/trailer', { headers, body })).text,
    /x-amz-trailer header is not supported/,
  );
});

test('a form needs a Content-Length', async () => {
  const headers = { 'Content-Type': 'multipart/form-data; boundary=b' };
  const body = new Blob(['--b--\r\n']).stream();
  const reply = await fetch(`${server.endpoint}/plain`, { method: 'POST', headers, body, duplex: 'half' });
  assert.equal(element(await reply.text(), 'Code'), 'MissingContentLength');
});
