/** URLs and forms with Signature Version 2. test/system/clients/boto3_s3.py has those that boto3 signs. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { after, before, test } from 'node:test';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { lockholm } from '../support/command-line.ts';
import { needsOneServer } from '../support/one-server.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { type AnyCredentials, credentialsIn, query } from '../system/clients/query.ts';
import { expectPut, type S3Call, s3Caller, send } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
let root: AnyCredentials;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  root = readCredentials(server.credentialsFile);
  await s3('PUT', '/bucket');
  await expectPut(s3, KEY, 'hello');
});
after(() => server.stop());

const KEY = '/bucket/key';
const MISMATCH = 'SignatureDoesNotMatch';
const FAR = '4000000000';
const sign = (text: string, by: AnyCredentials) =>
  createHmac('sha1', by.secretAccessKey).update(text).digest('base64');

function presign(resource: string, { method = 'GET', by = root, Expires = FAR, headers = {} } = {}): string {
  const all = { ...headers, ...(by.sessionToken && { 'x-amz-security-token': by.sessionToken }) };
  const lines = Object.entries(all).map(([name, value]) => `${name}:${value}`);
  const Signature = sign([method, '', '', Expires, ...lines, resource].join('\n'), by);
  const parameters = new URLSearchParams({ AWSAccessKeyId: by.accessKeyId, Expires, Signature, ...all });
  return `${resource}${resource.includes('?') ? '&' : '?'}${parameters}`;
}

/** Returns the error code, or else the status. */
async function outcome(path: string, init?: RequestInit, to = server): Promise<string | number> {
  const response = await fetch(to.endpoint + path, init);
  return /<Code>(.*?)</.exec(await response.text())?.[1] ?? response.status;
}
const put = (path: string, headers = {}) =>
  outcome(presign(path, { method: 'PUT', headers }), { method: 'PUT' });

function post(fields = {}, by = root, to = server) {
  const token = by.sessionToken ? [{ 'x-amz-security-token': by.sessionToken }] : [];
  const conditions = [{ bucket: 'bucket' }, { key: 'posted' }, ...token];
  const policy = btoa(JSON.stringify({ expiration: '2099-01-01T00:00:00Z', conditions }));
  const signed = { key: 'posted', AWSAccessKeyId: by.accessKeyId, policy, signature: sign(policy, by) };
  const body = new FormData();
  for (const [name, value] of Object.entries({ ...signed, ...token[0], ...fields })) body.set(name, value);
  body.set('file', new Blob(['x']));
  return outcome('/bucket', { method: 'POST', body }, to);
}
const useBoth = async (by = root) => [await outcome(presign(KEY, { by })), await post({}, by)];
const twice = (code: string) => [code, code];

test('URLs and forms need the right secret, and are limited by their expiry and policy', async () => {
  assert.deepEqual(await useBoth(), [200, 204]);
  assert.deepEqual(await useBoth({ ...root, secretAccessKey: 'wrong' }), twice(MISMATCH));
  for (const Expires of ['1', 'never'])
    assert.equal(await outcome(presign(KEY, { Expires })), 'AccessDenied');
  for (const fields of [{ key: 'other' }, { 'x-amz-meta-a': 'b' }])
    assert.equal(await post(fields), 'AccessDenied');
});

test('a URL works in the Region of its bucket', async () => {
  await s3('PUT', '/elsewhere', { region: 'eu-west-1' });
  assert.equal(await put('/elsewhere/key'), 200);
});

test('no signed part of a URL can be changed or added', async () => {
  const url = presign(KEY);
  for (const added of [
    'acl',
    '%74agging',
    'versionId=null',
    'response-content-type=a',
    'X-Amz-Checksum-Mode=ENABLED',
  ])
    assert.equal(await outcome(`${url}&${added}`), MISMATCH, added);
  assert.equal(await outcome(url.replace(FAR, `${FAR}0`)), MISMATCH);
  assert.equal(await outcome(url, { method: 'DELETE' }), MISMATCH);
  const headers = { 'x-amz-copy-source': KEY };
  assert.equal(await outcome(presign('/bucket/b', { method: 'PUT' }), { method: 'PUT', headers }), MISMATCH);
  // A checksum in the query is signed, and is compared with the body.
  assert.equal(await put('/bucket/b', { 'x-amz-checksum-crc32': 'jNwWgw==' }), 'BadDigest');
  const unsigned = `${presign('/bucket/b', { method: 'PUT' })}&x-amz-checksum-crc32=jNwWgw%3D%3D`;
  assert.equal(await outcome(unsigned, { method: 'PUT' }), MISMATCH);
});

test('unsigned parameters cannot select or change an operation', async () => {
  for (const added of ['retention', 'legal-hold', 'attributes'])
    assert.equal(await outcome(`${presign(KEY)}&${added}`), 'InvalidRequest', added);
  assert.equal(await outcome(`${presign(`${KEY}?uploadId=1`)}&max-parts=1`), 'InvalidRequest');
  assert.equal(await outcome(presign('/bucket/')), 'InvalidRequest');
  assert.equal(await outcome(`${presign(KEY)}&v=3`), 200);
});

test('a signed parameter cannot be hidden in the value of another', async () => {
  const url = presign(`${KEY}?response-content-language=a&response-content-type=b`);
  assert.equal(await outcome(url), 200);
  assert.equal(await outcome(url.replace('&response', '%26response')), 'InvalidRequest');
});

test('a file name that a program signs cannot select another version', async () => {
  const fileName = 'a&versionId=null';
  const url = presign(`${KEY}?response-content-disposition=${fileName}`);
  assert.equal(await outcome(url), 'InvalidRequest');
  assert.equal(await outcome(presign(`${KEY}?versionId=null`)), 200);
});

test('a content type that a program signs cannot select another object and expiry', async () => {
  const contentType = `\n${FAR}\n${KEY}?uploads=`;
  const intended = '\n1\n/bucket/avatar?uploads';
  const parameters = new URLSearchParams({
    uploads: intended,
    AWSAccessKeyId: root.accessKeyId,
    Expires: FAR,
    Signature: sign(`POST\n\n${contentType}${intended}`, root),
  });
  assert.equal(await outcome(`${KEY}?${parameters}`, { method: 'POST' }), 'InvalidRequest');
});

test('the signature of a URL cannot sign a form, even if the key is an encoded policy', async () => {
  const conditions = [{ bucket: 'bucket' }, { key: 'posted' }];
  const key = btoa(JSON.stringify({ expiration: '2099-01-01T00:00:00Z', conditions }));
  for (const method of ['GET', 'HEAD', 'PUT', 'POST', 'DELETE']) {
    // FormData would rewrite other line breaks. Base64 decoding skips both kinds.
    const policy = [method, '', '', FAR, `/bucket/${key}`].join('\r\n');
    assert.equal(await post({ policy, signature: sign(policy, root) }), 'InvalidPolicyDocument');
  }
});

test('a second line cannot be added to a signed header, or to Host', async () => {
  const { hostname, port, host } = new URL(server.endpoint);
  const path = presign('/bucket/b', { method: 'PUT', headers: { 'x-amz-meta-a': 'b' } });
  const lines = ['host', host, 'content-length', '0', 'x-amz-meta-a', 'b'];
  const putWith = (...more: string[]) =>
    send({ hostname, port, method: 'PUT', path, headers: [...lines, ...more] }, '');
  assert.equal((await putWith()).status, 200);
  assert.equal((await putWith('host', 'other')).code, MISMATCH);
  assert.equal((await putWith('x-amz-meta-a', 'c')).code, MISMATCH);
});

test('malformed credentials are errors of the client', async () => {
  for (const text of ['\0', '\u{10ffff}', 'A'.repeat(15_000)]) {
    assert.deepEqual(await useBoth({ ...root, accessKeyId: text }), twice('InvalidAccessKeyId'));
    assert.equal(await post({ signature: text }), MISMATCH);
  }
});

test('objects under KMS keys need version 4', async () => {
  const headers = { 'x-amz-server-side-encryption': 'aws:kms' };
  await expectPut(s3, '/bucket/kms', 'x', headers);
  const upload = /<UploadId>(\w+)/.exec((await s3('POST', `${KEY}?uploads`, { headers })).text)?.[1];
  const outcomes = [
    await outcome(presign('/bucket/kms')),
    await put('/bucket/b', headers),
    await put('/bucket/b', { 'x-amz-copy-source': '/bucket/kms' }),
    await put(`${KEY}?partNumber=1&uploadId=${upload}`),
    await outcome(presign('/bucket/kms', { method: 'HEAD' }), { method: 'HEAD' }),
  ];
  assert.deepEqual(outcomes, [...Array(4).fill('InvalidArgument'), 400]);
});

test('a Deny on the version, age, place or payload hash of the signature applies', async (t) => {
  t.after(() => s3('DELETE', '/bucket?policy'));
  for (const Condition of [
    { StringEquals: { 's3:signatureversion': 'AWS' } },
    { NumericGreaterThan: { 's3:signatureAge': 600_000 } },
    { StringEquals: { 's3:authType': ['REST-QUERY-STRING', 'POST'] } },
    { StringEquals: { 's3:x-amz-content-sha256': 'UNSIGNED-PAYLOAD' } },
  ]) {
    const Statement = {
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:*',
      Resource: 'arn:aws:s3:::bucket/*',
      Condition,
    };
    await s3('PUT', '/bucket?policy', { body: JSON.stringify({ Statement }) });
    assert.deepEqual(await useBoth(), twice('AccessDenied'), JSON.stringify(Condition));
    assert.equal((await s3('GET', KEY)).status, 200);
  }
});

const iam = (action: string, input = {}) => query(server, root, 'iam', action, { UserName: 'app', ...input });
const sessionOf = async (by: AnyCredentials) =>
  credentialsIn(await query(server, by, 'sts', 'GetSessionToken'));

test('users need permission, and inactive keys and sessions of deleted users are refused', async () => {
  await iam('CreateUser');
  const user = credentialsIn(await iam('CreateAccessKey'));
  const session = await sessionOf(user);
  for (const by of [user, session]) assert.deepEqual(await useBoth(by), twice('AccessDenied'));
  await iam('UpdateAccessKey', { AccessKeyId: user.accessKeyId, Status: 'Inactive' });
  assert.deepEqual(await useBoth(user), twice('InvalidAccessKeyId'));
  await iam('DeleteAccessKey', { AccessKeyId: user.accessKeyId });
  await iam('DeleteUser');
  assert.deepEqual(await useBoth(session), twice('InvalidAccessKeyId'));
});

test('a session needs its own secret and id, and ends when it is revoked', async () => {
  const session = await sessionOf(root);
  assert.deepEqual(await useBoth(session), [200, 204]);
  assert.deepEqual(await useBoth({ ...session, secretAccessKey: 'wrong' }), twice(MISMATCH));
  assert.deepEqual(await useBoth({ ...session, accessKeyId: root.accessKeyId }), twice('InvalidAccessKeyId'));
  await lockholm(['admin', 'domain', 'revoke-sessions', '--yes', '--data', server.data]);
  assert.deepEqual(await useBoth(session), twice('ExpiredToken'));
});

test('--s3-old-signatures off refuses URLs and forms', async (t) => {
  const strict = await startServer({ args: ['--s3-old-signatures', 'off'] });
  t.after(() => strict.stop());
  const by = readCredentials(strict.credentialsFile);
  assert.deepEqual(
    [await outcome(presign(KEY, { by }), {}, strict), await post({}, by, strict)],
    twice('InvalidRequest'),
  );
});

test(
  '--dev accepts any signature, but not an expired URL or a request from a web site',
  needsOneServer('uses --dev'),
  async (t) => {
    const dev = await startServer({ args: ['--dev'] });
    t.after(() => dev.stop());
    const by = { accessKeyId: 'test', secretAccessKey: 'any' };
    await s3Caller(dev)('PUT', '/bucket', { credentials: by });
    const url = presign('/bucket/posted', { by });
    assert.deepEqual([await post({}, by, dev), await outcome(url, {}, dev)], [204, 200]);
    assert.equal(await outcome(url.replace(FAR, '1'), {}, dev), 'AccessDenied');
    assert.equal(await outcome(url, { headers: { origin: 'https://example.com' } }, dev), 'AccessDenied');
  },
);

for (const args of [[], ['--dev']])
  test(
    ['a bucket in a Region that is no longer served is refused', ...args].join(' with '),
    needsOneServer('changes the Regions by a restart, which nodes ignore'),
    async (t) => {
      const data = await temporaryFolder(t);
      const first = await startServer({ data, args });
      const by = readCredentials(first.credentialsFile);
      await s3Caller(first)('PUT', '/bucket', { region: 'eu-west-1' }).finally(() => first.stop());
      const second = await startServer({ data, args: [...args, '--regions', 'us-east-1'] });
      const outcomes = Promise.all([
        outcome(presign(KEY, { by }), {}, second),
        post({}, by, second),
        // A placeholder Region also leaves the choice of the Region to the server.
        s3Caller(second)('GET', '/bucket', { region: 'auto' }).then(({ code }) => code),
      ]);
      assert.deepEqual(
        await outcomes.finally(() => second.stop()),
        Array(3).fill('AuthorizationHeaderMalformed'),
      );
    },
  );
