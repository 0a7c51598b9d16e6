/** Buckets of two accounts on one server, and what the journal says of them. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { expectPut, expectRefusal, type Refused, type S3Call, type S3Options, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
let other: S3Options;
let otherId: string;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  const args = ['account', 'create', '--name', 'second', '--data', server.data, '--json'];
  const made = await lockholm(args);
  assert.equal(made.code, 0, made.stderr);
  const { AccountId, AccessKey } = JSON.parse(made.stdout);
  otherId = AccountId;
  other = {
    credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey },
  };
  await s3('PUT', '/first-bucket');
  await s3('PUT', '/first-bucket/secret-name', { body: 'x' });
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const document = (body: string): S3Options => ({
  body,
  headers: { 'Content-MD5': hash('md5', body, 'base64') },
});

test('a bucket is private to its account', async () => {
  const requests: readonly [string, string][] = [
    ['GET', '/first-bucket'],
    ['GET', '/first-bucket/secret-name'],
    ['PUT', '/first-bucket/secret-name'],
    ['DELETE', '/first-bucket/secret-name'],
    ['DELETE', '/first-bucket'],
    ['GET', '/first-bucket?encryption'],
  ];
  for (const [method, path] of requests) {
    const reply = await s3(method, path, { ...other, body: method === 'PUT' ? 'y' : '' });
    assert.deepEqual([reply.status, reply.code], [403, 'AccessDenied'], `${method} ${path}`);
  }
  assert.equal((await s3('HEAD', '/first-bucket', other)).status, 403);
  assert.equal((await s3('PUT', '/first-bucket', other)).code, 'BucketAlreadyExists');
  assert.doesNotMatch((await s3('GET', '/', other)).text, /first-bucket/);
  assert.equal((await s3('PUT', '/second-bucket', other)).status, 200);
  assert.equal((await s3('PUT', '/second-bucket/a', { ...other, body: 'other root' })).status, 200);
  assert.equal((await s3('GET', '/second-bucket/a', other)).text, 'other root');
  assert.equal((await s3('GET', '/first-bucket/secret-name')).text, 'x');
});

test('a bucket name just released by another account works for its new owner', async () => {
  assert.equal((await s3('PUT', '/passed-on')).status, 200);
  await expectPut(s3, '/passed-on/a', 'of the first');
  assert.equal((await s3('DELETE', '/passed-on/a')).status, 204);
  assert.equal((await s3('DELETE', '/passed-on')).status, 204);
  assert.equal((await s3('PUT', '/passed-on', other)).status, 200);
  assert.equal((await s3('PUT', '/passed-on/a', { ...other, body: 'of the second' })).status, 200);
  assert.equal((await s3('GET', '/passed-on/a', other)).text, 'of the second');
});

test('each call is journalled, with object names only in the erasable body', async () => {
  const kms = { 'x-amz-server-side-encryption': 'aws:kms' };
  await s3('PUT', '/first-bucket/secret-name', { body: 'y', headers: kms });
  await s3('GET', '/first-bucket/secret-name');
  const { stdout } = await lockholm(['audit', 'tail', '--data', server.data, '--json', '-n', '100']);
  const events = stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  const puts = events.filter(
    ({ eventName, eventSource }) => eventName === 'PutObject' && eventSource === 's3.amazonaws.com',
  );
  assert.equal(puts.at(-1)?.requestParameters.key, 'secret-name', stdout);
  const used = events.filter(({ eventName }) => eventName === 'GenerateDataKey' || eventName === 'Decrypt');
  assert.deepEqual(
    used.map(({ eventName, sourceIPAddress }) => [eventName, sourceIPAddress]),
    [
      ['GenerateDataKey', 's3.amazonaws.com'],
      ['Decrypt', 's3.amazonaws.com'],
    ],
  );
  assert.equal(
    used[0].requestParameters.encryptionContext['aws:s3:arn'],
    'arn:aws:s3:::first-bucket/secret-name',
  );
  assert.ok(events.some(({ eventName }) => eventName === 'CreateS3Root'));
});

test('a caller who may list a bucket learns that an object does not exist', async () => {
  assert.equal((await s3('PUT', '/catalogue')).status, 200);
  await expectPut(s3, '/catalogue/public/a', 'x');
  const policy = {
    Version: '2012-10-17',
    Statement: {
      Effect: 'Allow',
      Principal: { AWS: otherId },
      Action: 's3:ListBucket',
      Resource: 'arn:aws:s3:::catalogue',
      Condition: { StringLike: { 's3:prefix': 'public/*' } },
    },
  };
  assert.equal((await s3('PUT', '/catalogue?policy', document(JSON.stringify(policy)))).status, 204);
  const read = async (key: string) => (await s3('GET', `/catalogue/${key}`, other)).code;
  assert.deepEqual(
    [await read('public/none'), await read('public/a'), await read('private/none')],
    ['NoSuchKey', 'AccessDenied', 'AccessDenied'],
  );
  // Nor may it read an object that is put at this moment.
  const seen = new Set<string | undefined>();
  let isChanging = true;
  const watch = async (): Promise<void> => {
    while (isChanging) seen.add(await read('public/new'));
  };
  const readers = Array.from({ length: 4 }, watch);
  for (let i = 0; i < 24; i++) {
    await s3('PUT', '/catalogue/public/new', { body: 'x' });
    await s3('DELETE', '/catalogue/public/new');
  }
  isChanging = false;
  await Promise.all(readers);
  assert.deepEqual([...seen].sort(), ['AccessDenied', 'NoSuchKey']);
});

describe('access control lists', () => {
  const acl = (value: string): S3Options => ({ body: 'x', headers: { 'x-amz-acl': value } });

  before(async () => {
    assert.equal((await s3('PUT', '/lists')).status, 200);
    const policy = {
      Version: '2012-10-17',
      Statement: {
        Effect: 'Allow',
        Principal: { AWS: otherId },
        Action: 's3:PutObject',
        Resource: 'arn:aws:s3:::lists/*',
      },
    };
    assert.equal((await s3('PUT', '/lists?policy', document(JSON.stringify(policy)))).status, 204);
  });

  test('say that the owner of the bucket has full control, and cannot be changed', async () => {
    const owners = /<ID>000000000000<\/ID><\/Grantee><Permission>FULL_CONTROL</;
    assert.match((await s3('GET', '/lists?acl')).text, owners);
    for (const accepted of ['private', 'bucket-owner-full-control'])
      assert.equal((await s3('PUT', '/lists/listed', acl(accepted))).status, 200);
    assert.match((await s3('GET', '/lists/listed?acl')).text, owners);
    await refused([404, 'NoSuchKey'], 'GET', '/lists/absent?acl');
    const byOther = (value: string) => s3('PUT', '/lists/listed', { ...acl(value), ...other });
    assert.equal((await byOther('private')).code, 'AccessControlListNotSupported');
    assert.equal((await byOther('bucket-owner-full-control')).status, 200);
    await refused([400, 'AccessControlListNotSupported'], 'PUT', '/lists/listed', acl('public-read'));
    await refused([400, 'InvalidArgument'], 'PUT', '/lists/listed', acl('fake-acl'));
    const owner = { headers: { 'x-amz-acl': 'private' } };
    await refused([400, 'AccessControlListNotSupported'], 'PUT', '/lists?acl', owner);
    await refused([400, 'AccessControlListNotSupported'], 'PUT', '/lists/listed?acl', owner);
    await refused([400, 'InvalidBucketAclWithObjectOwnership'], 'PUT', '/listed', {
      headers: { 'x-amz-acl': 'public-read' },
    });
  });

  test('can be enabled, and are then accepted only if they grant no access to others', async () => {
    const rule = (ownership: string): S3Options =>
      document(
        `<OwnershipControls><Rule><ObjectOwnership>${ownership}</ObjectOwnership></Rule></OwnershipControls>`,
      );
    const own = async (ownership: string): Promise<void> => {
      assert.equal((await s3('PUT', '/lists?ownershipControls', rule(ownership))).status, 200);
      assert.match((await s3('GET', '/lists?ownershipControls')).text, new RegExp(`>${ownership}<`));
    };
    const grants = (id: string): S3Options =>
      document(
        `<AccessControlPolicy><Owner><ID>000000000000</ID></Owner><AccessControlList><Grant><Grantee><ID>${id}</ID></Grantee>` +
          '<Permission>FULL_CONTROL</Permission></Grant></AccessControlList></AccessControlPolicy>',
      );
    const byOther = async (value?: string) => {
      const headers = value === undefined ? {} : { 'x-amz-acl': value };
      const { status, code } = await s3('PUT', '/lists/theirs', { body: 'x', headers, ...other });
      return `${status} ${code}`;
    };

    await own('BucketOwnerPreferred');
    const lists: readonly S3Options[] = [
      { headers: { 'x-amz-acl': 'private' } },
      { headers: { 'x-amz-grant-full-control': 'id="000000000000"' } },
      grants('000000000000'),
    ];
    for (const path of ['/lists', '/lists/listed']) {
      for (const list of lists) assert.equal((await s3('PUT', `${path}?acl`, list)).status, 200);
      await refused([501, 'NotImplemented'], 'PUT', `${path}?acl`, grants(otherId));
      await refused([400, 'MalformedACLError'], 'PUT', `${path}?acl`, document('<AccessControlPolicy/>'));
      await refused([400, 'MissingSecurityHeader'], 'PUT', `${path}?acl`);
    }
    await refused([404, 'NoSuchKey'], 'PUT', '/lists/absent?acl', { headers: { 'x-amz-acl': 'private' } });
    await refused([403, 'AccessDenied'], 'PUT', '/lists/listed', acl('public-read'));
    assert.equal((await s3('DELETE', '/lists?publicAccessBlock')).status, 204);
    await refused([501, 'NotImplemented'], 'PUT', '/lists/listed', acl('public-read'));

    // An object of another account must come to belong to the owner of the bucket.
    assert.equal(await byOther('bucket-owner-full-control'), '200 undefined');
    assert.equal((await s3('GET', '/lists/theirs')).text, 'x');
    for (const value of [undefined, 'private']) assert.equal(await byOther(value), '501 NotImplemented');
    await own('ObjectWriter');
    assert.equal(await byOther('bucket-owner-full-control'), '501 NotImplemented');
    assert.equal((await s3('DELETE', '/lists?ownershipControls')).status, 204);
    await refused([404, 'OwnershipControlsNotFoundError'], 'GET', '/lists?ownershipControls');
    assert.equal(await byOther(), '501 NotImplemented');
    await refused([400, 'MalformedXML'], 'PUT', '/lists?ownershipControls', rule('Nobody'));
    await own('BucketOwnerEnforced');
    assert.equal(await byOther(), '200 undefined');
  });

  test('of new buckets cannot be public', async () => {
    const make = (ownership: string, list: string): S3Options => ({
      headers: { 'x-amz-object-ownership': ownership, 'x-amz-acl': list },
    });
    assert.equal((await s3('PUT', '/owned', make('ObjectWriter', 'private'))).status, 200);
    assert.match((await s3('GET', '/owned?ownershipControls')).text, />ObjectWriter</);
    const blocked = [400, 'InvalidBucketAclWithBlockPublicAccessError'] as const;
    await refused(blocked, 'PUT', '/read', make('ObjectWriter', 'public-read'));
    await refused([501, 'NotImplemented'], 'PUT', '/read', make('ObjectWriter', 'aws-exec-read'));
    await refused([400, 'InvalidArgument'], 'PUT', '/read', make('RandomValue', 'private'));
  });
});
