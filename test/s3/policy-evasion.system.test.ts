/** A Deny must stop every way to ask for the same change. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { expectPut, type S3Call, s3Caller } from './s3-raw.ts';

// Subjects: src/policy/

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer({ args: ['--s3-customer-keys', 'http'] });
  s3 = s3Caller(server);
});
after(() => server.stop());

const SSE = 'x-amz-server-side-encryption';
const document = (body: string) => ({ body, headers: { 'content-md5': hash('md5', body, 'base64') } });

/** Creates a bucket with the tagged object `a`, then adds a Deny. */
async function bucketWithDeny(name: string, Action: string, Condition?: object): Promise<void> {
  await s3('PUT', `/${name}`);
  await expectPut(s3, `/${name}/a`, 'x', { 'x-amz-tagging': 'approved=yes' });
  const Statement = { Effect: 'Deny', Principal: '*', Action, Resource: `arn:aws:s3:::${name}/*`, Condition };
  assert.equal((await s3('PUT', `/${name}?policy`, { body: JSON.stringify({ Statement }) })).code, undefined);
}

const copy = async (bucket: string, headers = {}, source = 'a') =>
  (await s3('PUT', `/${bucket}/b`, { headers: { 'x-amz-copy-source': `${bucket}/${source}`, ...headers } }))
    .status;

test('each ETag of DeleteObjects is the s3:if-match of its object', async () => {
  const body = '<Delete><Object><Key>a</Key><ETag>*</ETag></Object><Object><Key>b</Key></Object></Delete>';
  for (const [isNull, deleted, refused] of [
    ['true', 'a', 'b'],
    ['false', 'b', 'a'],
  ]) {
    await bucketWithDeny(`etag-${isNull}`, 's3:DeleteObject', { Null: { 's3:if-match': isNull } });
    const { text } = await s3('POST', `/etag-${isNull}?delete`, document(body));
    assert.ok(
      text.includes(`<Deleted><Key>${deleted}</Key></Deleted><Error><Key>${refused}</Key><Code>AccessDenied`),
      text,
    );
  }
});

test('the event of DeleteObjects shows that objects were refused', async () => {
  await bucketWithDeny('kept', 's3:DeleteObject');
  await s3('POST', '/kept?delete', document('<Delete><Object><Key>a</Key></Object></Delete>'));
  const { stdout } = await lockholm(['audit', 'tail', '--json', '--data', server.data]);
  const event = stdout.split('\n').findLast((line) => line.includes('DeleteObjects'));
  assert.match(event ?? '', /"refused":\{"count":1,"firstKey":"a"\}/);
});

test('the tags that a copy inherits count as requested', async () => {
  for (const action of ['PutObject', 'PutObjectTagging']) {
    const bucket = action.toLowerCase();
    await bucketWithDeny(bucket, `s3:${action}`, { StringEquals: { 's3:RequestObjectTag/approved': 'yes' } });
    assert.deepEqual(
      [await copy(bucket), await copy(bucket, { 'x-amz-tagging-directive': 'REPLACE' })],
      [403, 200],
    );
  }
});

test('copying the tags of a version needs s3:GetObjectVersionTagging', async () => {
  await bucketWithDeny('version', 's3:GetObjectVersionTagging');
  assert.deepEqual([await copy('version', {}, 'a?versionId=null'), await copy('version')], [403, 200]);
});

test('a value in lower case does not evade a Deny', async () => {
  for (const [name, value] of Object.entries({
    'x-amz-metadata-directive': 'REPLACE',
    'x-amz-storage-class': 'STANDARD',
  })) {
    await bucketWithDeny(name, 's3:PutObject', { StringEquals: { [`s3:${name}`]: value } });
    assert.deepEqual([await copy(name, { [name]: value.toLowerCase() }), await copy(name)], [403, 200]);
  }
});

test('an upload under a customer key cannot name the KMS key that a policy requires', async () => {
  await bucketWithDeny('kms', 's3:PutObject', {
    StringNotEquals: { [`s3:${SSE}-aws-kms-key-id`]: 'required' },
  });
  const rule =
    '<Rule><BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes></Rule>';
  await s3(
    'PUT',
    '/kms?encryption',
    document(`<ServerSideEncryptionConfiguration>${rule}</ServerSideEncryptionConfiguration>`),
  );
  const key = Buffer.alloc(32, 1);
  const headers = {
    [`${SSE}-aws-kms-key-id`]: 'required',
    [`${SSE}-customer-algorithm`]: 'AES256',
    [`${SSE}-customer-key`]: key.toString('base64'),
    [`${SSE}-customer-key-md5`]: hash('md5', key, 'base64'),
  };
  const { status, text } = await s3('PUT', '/kms/a', { headers, body: 'y' });
  assert.equal(status, 400);
  assert.match(text, /requires HTTP header/);
});

test('the keys of the tags that a copy inherits count as requested', async () => {
  await bucketWithDeny('keys', 's3:PutObject', {
    'ForAnyValue:StringEquals': { 's3:RequestObjectTagKeys': 'approved' },
  });
  assert.deepEqual(
    [await copy('keys'), await copy('keys', { 'x-amz-tagging-directive': 'REPLACE' })],
    [403, 200],
  );
});

test('a read does not count as the creation of an object', async () => {
  await bucketWithDeny('creation', 's3:*', { Bool: { 's3:ObjectCreationOperation': 'true' } });
  assert.deepEqual([await copy('creation'), (await s3('GET', '/creation/a')).status], [403, 200]);
});

test('the principal {"*": ["*"]}, which Terragrunt sends, is "*" for a Deny and for Block Public Access', async () => {
  await s3('PUT', '/wildcard');
  await expectPut(s3, '/wildcard/a', 'x');
  const policy = (Effect: string, Principal: unknown) =>
    JSON.stringify({
      Statement: [{ Effect, Principal, Action: 's3:GetObject', Resource: 'arn:aws:s3:::wildcard/*' }],
    });
  const put = (Effect: string, Principal: unknown) =>
    s3('PUT', '/wildcard?policy', document(policy(Effect, Principal)));
  for (const principal of [{ '*': [] }, { '*': '111122223333' }, { '*': '*', AWS: '111122223333' }])
    assert.equal((await put('Deny', principal)).code, 'MalformedPolicy');
  for (const principal of [{ '*': ['*'] }, { '*': '*' }]) {
    assert.match((await put('Allow', principal)).text, /BlockPublicPolicy/);
    assert.equal((await put('Deny', principal)).status, 204);
    assert.equal((await s3('GET', '/wildcard/a')).code, 'AccessDenied');
    assert.equal((await s3('GET', '/wildcard?policy')).text, policy('Deny', '*'));
  }
});

test('a bucket policy names only actions that exist, whether or not they are implemented', async () => {
  await s3('PUT', '/typo');
  const deny = (members: object) => {
    const Statement = { Effect: 'Deny', Principal: '*', Resource: 'arn:aws:s3:::typo/*', ...members };
    return s3('PUT', '/typo?policy', { body: JSON.stringify({ Statement }) });
  };
  for (const action of ['s3:DeleteObjects', 's3:HeadObject', 's3:DeleteObjects*', 's3:GetObject?'])
    for (const members of [{ Action: ['s3:PutObject', action] }, { NotAction: action }]) {
      const { status, code, text } = await deny(members);
      assert.deepEqual([status, code], [400, 'MalformedPolicy'], action);
      assert.ok(text.includes(`>Policy has invalid action</Message><Detail>${action}<`), text);
    }
  const Action = ['S3:deleteOBJECT', 's3:ReplicateObject', 's3:RekeyObjects', 's3:*Torrent', 's3:GetObjec?'];
  assert.equal((await deny({ Action })).status, 204);
});

test('a Deny is refused if one of its actions applies to none of its resources', async () => {
  await s3('PUT', '/kinds');
  const [bucket, objects] = ['arn:aws:s3:::kinds', 'arn:aws:s3:::kinds/*'];
  const put = (members: object) => {
    const Statement = { Effect: 'Deny', Principal: '*', ...members };
    return s3('PUT', '/kinds?policy', { body: JSON.stringify({ Statement }) });
  };
  for (const [Action, Resource] of [
    ['s3:DeleteObject', bucket],
    ['s3:DeleteObject*', bucket],
    [['s3:DeleteObject', 's3:DeleteBucket'], objects],
  ]) {
    const { code, text } = await put({ Action, Resource });
    assert.equal(code, 'MalformedPolicy', String(Action));
    assert.match(text, /does not apply to any resource\(s\) in statement<\/Message><Detail>s3:Delete/);
  }
  for (const members of [
    { Action: ['s3:DeleteObject', 's3:DeleteBucket'], Resource: [bucket, objects] },
    { Action: ['s3:DeleteObject', 's3:DeleteBucket'], Resource: `${bucket}*` },
    { Action: ['s3:DeleteObject', 's3:DeleteBucket'], Resource: '*' },
    { Action: 's3:Delete*', Resource: bucket },
    { Action: '*', Resource: objects },
    { Action: 's3:DeleteObject', NotResource: bucket },
    { NotAction: 's3:DeleteObject', Resource: bucket },
  ])
    assert.equal((await put(members)).status, 204, JSON.stringify(members));
});
