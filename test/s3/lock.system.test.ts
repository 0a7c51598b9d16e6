/** Object Lock: no caller and no clock jump can remove a locked version. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { startServer, type TestServer } from '../support/server.ts';
import { expectPut, expectRefusal, type Refused, type S3Call, type S3Options, s3Caller } from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true' };
  assert.equal((await s3('PUT', '/locked', { headers })).status, 200);
  assert.equal((await s3('PUT', '/open')).status, 200);
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const BYPASS = { 'x-amz-bypass-governance-retention': 'true' };
const given = (body: string, headers: Readonly<Record<string, string>> = {}): S3Options => ({
  body,
  headers: { 'Content-MD5': hash('md5', body, 'base64'), ...headers },
});
const later = (seconds: number): string => new Date(Date.now() + seconds * 1000).toISOString();
const retention = (mode: string, until: string): string =>
  `<Retention><Mode>${mode}</Mode><RetainUntilDate>${until}</RetainUntilDate></Retention>`;
const HOUR = 3600;

const putLocked = async (key: string, headers: Readonly<Record<string, string>> = {}): Promise<string> => {
  const reply = await expectPut(s3, `/locked/${key}`, key, { ...given(key).headers, ...headers });
  return `/locked/${key}?versionId=${reply.headers['x-amz-version-id']}`;
};
const DENIED = [403, 'AccessDenied'] as const;

test('retention blocks every deletion, except an authorized bypass of governance mode', async () => {
  const until = later(HOUR);
  const lock = (mode: string) => ({
    'x-amz-object-lock-mode': mode,
    'x-amz-object-lock-retain-until-date': until,
  });
  const governed = await putLocked('governed', lock('GOVERNANCE'));
  const complied = await putLocked('complied', lock('COMPLIANCE'));
  const { headers } = await s3('HEAD', complied);
  assert.deepEqual(
    [headers['x-amz-object-lock-mode'], headers['x-amz-object-lock-retain-until-date']],
    ['COMPLIANCE', until],
  );
  for (const path of [governed, complied]) await refused(DENIED, 'DELETE', path);
  await refused(DENIED, 'DELETE', complied, { headers: BYPASS });
  const version = complied.split('=')[1];
  const list = `<Delete><Object><Key>complied</Key><VersionId>${version}</VersionId></Object></Delete>`;
  const { text } = await s3('POST', '/locked?delete', given(list, BYPASS));
  assert.match(text, /<Error><Key>complied<\/Key><VersionId>\w+<\/VersionId><Code>AccessDenied</);

  // A deletion without a version hides the object, and an overwrite too.
  assert.equal((await s3('DELETE', '/locked/complied')).status, 204);
  await putLocked('complied');
  assert.equal((await s3('GET', complied)).text, 'complied');
  assert.equal((await s3('DELETE', governed, { headers: BYPASS })).status, 204);
  await refused([404, 'NoSuchVersion'], 'GET', governed);
});

test('a retention can be extended by anybody who may set it, and shortened as its mode allows', async () => {
  const path = await putLocked('changed');
  const set = (mode: string, seconds: number, headers = {}): [string, string, S3Options] => [
    'PUT',
    path.replace('?', '?retention&'),
    given(retention(mode, later(seconds)), headers),
  ];
  await refused([404, 'NoSuchObjectLockConfiguration'], 'GET', path.replace('?', '?retention&'));
  await refused([400, 'InvalidArgument'], ...set('GOVERNANCE', -HOUR));
  await refused(
    [400, 'InvalidArgument'],
    'PUT',
    '/locked/changed?retention',
    given(retention('COMPLIANCE', '2132-02-31T00:00:00Z')),
  );
  // This is in the year 10000, which SDKs cannot parse.
  await refused(
    [400, 'InvalidArgument'],
    'PUT',
    '/locked/changed?retention',
    given(retention('COMPLIANCE', '9999-12-31T23:59:59-23:00')),
  );
  await refused([400, 'MalformedXML'], ...set('governance', HOUR));
  assert.equal((await s3(...set('GOVERNANCE', HOUR))).status, 200);
  assert.equal((await s3(...set('GOVERNANCE', 2 * HOUR))).status, 200);
  await refused(DENIED, ...set('GOVERNANCE', HOUR));
  await refused(DENIED, ...set('COMPLIANCE', 2 * HOUR + 5));
  const none = (headers: object): S3Options => given('<Retention/>', { ...headers });
  await refused(DENIED, 'PUT', '/locked/changed?retention', none({}));
  assert.equal((await s3(...set('COMPLIANCE', HOUR, BYPASS))).status, 200);
  assert.equal((await s3(...set('COMPLIANCE', 2 * HOUR))).status, 200);
  await refused(DENIED, ...set('COMPLIANCE', HOUR, BYPASS));
  await refused(DENIED, ...set('GOVERNANCE', 3 * HOUR, BYPASS));
  await refused(DENIED, 'PUT', '/locked/changed?retention', none(BYPASS));
  assert.match((await s3('GET', '/locked/changed?retention')).text, /<Mode>COMPLIANCE<\/Mode>/);
});

test('policies can limit how long objects are locked', async () => {
  const policy = JSON.stringify({
    Version: '2012-10-17',
    Statement: {
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:PutObjectRetention',
      Resource: 'arn:aws:s3:::locked/*',
      Condition: { NumericGreaterThan: { 's3:object-lock-remaining-retention-days': '10' } },
    },
  });
  assert.equal((await s3('PUT', '/locked?policy', given(policy))).status, 204);
  const days = (count: number) => ({
    'x-amz-object-lock-mode': 'GOVERNANCE',
    'x-amz-object-lock-retain-until-date': later(count * 24 * HOUR),
  });
  await refused(DENIED, 'PUT', '/locked/limited', { body: 'x', headers: days(11) });
  await putLocked('limited', days(10));
  const longer = given(retention('GOVERNANCE', later(11 * 24 * HOUR)));
  await refused(DENIED, 'PUT', '/locked/limited?retention', longer);
  assert.equal((await s3('DELETE', '/locked?policy')).status, 204);
});

test('an upload with lock headers requires Content-MD5 or a checksum', async () => {
  const headers = { 'x-amz-object-lock-legal-hold': 'OFF' };
  const text = await refused([400, 'InvalidRequest'], 'PUT', '/locked/unchecked', { body: 'x', headers });
  assert.match(text, /Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests/);
  await expectPut(s3, '/locked/unchecked', 'x');
  const checksum = { 'x-amz-checksum-sha256': hash('sha256', 'x', 'base64') };
  await expectPut(s3, '/locked/checked', 'x', { ...headers, ...checksum });
});

test('a legal hold lasts until it is removed', async () => {
  const path = await putLocked('held', { 'x-amz-object-lock-legal-hold': 'ON' });
  const hold = (status: string) => given(`<LegalHold><Status>${status}</Status></LegalHold>`);
  await refused(DENIED, 'DELETE', path, { headers: BYPASS });
  await refused([400, 'MalformedXML'], 'PUT', '/locked/held?legal-hold', hold('MAYBE'));
  assert.equal((await s3('PUT', '/locked/held?legal-hold', hold('OFF'))).status, 200);
  assert.match((await s3('GET', '/locked/held?legal-hold')).text, /<Status>OFF<\/Status>/);
  assert.equal((await s3('DELETE', path)).status, 204);
});

test('a bucket can set a default retention for new objects', async () => {
  const rule = (inner: string) =>
    given(
      `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>${inner}</DefaultRetention></Rule></ObjectLockConfiguration>`,
    );
  const days = (count: number) => rule(`<Mode>GOVERNANCE</Mode><Days>${count}</Days>`);
  await refused([400, 'InvalidArgument'], 'PUT', '/locked?object-lock', days(0));
  await refused(
    [400, 'MalformedXML'],
    'PUT',
    '/locked?object-lock',
    rule('<Mode>GOVERNANCE</Mode><Days>1</Days><Years>1</Years>'),
  );
  await refused([409, 'InvalidBucketState'], 'PUT', '/open?object-lock', days(1));
  assert.equal((await s3('PUT', '/locked?object-lock', days(2))).status, 200);
  assert.match((await s3('GET', '/locked?object-lock')).text, /<Mode>GOVERNANCE<\/Mode><Days>2<\/Days>/);
  const path = await putLocked('default');
  const until = Date.parse(String((await s3('HEAD', path)).headers['x-amz-object-lock-retain-until-date']));
  assert.ok(until > Date.now() + 47 * HOUR * 1000 && until < Date.now() + 49 * HOUR * 1000);
  await refused(DENIED, 'DELETE', path);
  const upload = /<UploadId>(.*?)</.exec((await s3('POST', '/locked/parts?uploads')).text)?.[1];
  const target = `/locked/parts?partNumber=1&uploadId=${upload}`;
  for (const path of ['/locked/unchecked', target])
    assert.match(await refused([400, 'InvalidRequest'], 'PUT', path, { body: 'x' }), /Content-MD5 OR x-amz-/);
  const part = await s3('PUT', target, given('x'));
  const done = await s3('POST', `/locked/parts?uploadId=${upload}`, {
    body: `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.etag}</ETag></Part></CompleteMultipartUpload>`,
  });
  await refused(DENIED, 'DELETE', `/locked/parts?versionId=${done.headers['x-amz-version-id']}`);
  const suspend = given('<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>');
  await refused([409, 'InvalidBucketState'], 'PUT', '/locked?versioning', suspend);
});

test('objects in buckets without Object Lock cannot be locked', async () => {
  await expectPut(s3, '/open/a', 'a');
  const missing = [400, 'InvalidRequest'] as const;
  await refused(missing, 'PUT', '/open/a', { body: 'a', headers: { 'x-amz-object-lock-legal-hold': 'ON' } });
  await refused(missing, 'GET', '/open/a?retention');
  await refused(missing, 'GET', '/open/a?legal-hold');
  await refused(missing, 'PUT', '/open/a?retention', given(retention('GOVERNANCE', later(HOUR))));
  await refused([400, 'InvalidArgument'], 'PUT', '/locked/a', {
    body: 'a',
    headers: { 'x-amz-object-lock-mode': 'GOVERNANCE' },
  });
  await refused([404, 'ObjectLockConfigurationNotFoundError'], 'GET', '/open?object-lock');
});
