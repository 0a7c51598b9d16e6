/** Deletions: exactly the objects that a request names go, and under its conditions alone. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { parseBody, parseEnvelope } from '../../src/audit-verifier/log/entry.ts';
import { readJournal } from '../../src/cli/commands/audit/journal.ts';
import { collect } from '../platform/audit/sample.ts';
import { startServer, type TestServer } from '../support/server.ts';
import {
  expectPut,
  expectRefusal,
  type Put,
  pathTo,
  type Refused,
  type S3Call,
  type S3Reply,
  s3Caller,
} from './s3-raw.ts';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  assert.equal((await s3('PUT', '/bucket')).status, 200);
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const put: Put = (...request) => expectPut(s3, ...request);
const remove = (body: string): Promise<S3Reply> =>
  s3('POST', '/bucket?delete', { body, headers: { 'Content-MD5': hash('md5', body, 'base64') } });
const removeKeys = (...keys: readonly string[]): Promise<S3Reply> =>
  remove(`<Delete>${keys.map((key) => `<Object><Key>${key}</Key></Object>`).join('')}</Delete>`);
const isThere = async (key: string): Promise<boolean> =>
  (await s3('HEAD', pathTo('bucket', key))).status === 200;

test('keys in a delete request keep every character', async () => {
  const keys: readonly (readonly [xml: string, key: string])[] = [
    [' report.txt', ' report.txt'],
    ['report.txt ', 'report.txt '],
    ['it&#39;s', "it's"],
    ['a&#10;b', 'a\nb'],
    ['a&#13;b', 'a\rb'],
    ['a&#xD;&#xA;&#9;b', 'a\r\n\tb'],
    ['&amp;#39;', '&#39;'],
    ['<![CDATA[<x>]]>', '<x>'],
  ];
  await put('/bucket/report.txt', 'x');
  for (const [, key] of keys) await put(pathTo('bucket', key), 'x');
  for (const [xml, key] of keys) {
    assert.equal((await removeKeys(xml)).status, 200, xml);
    assert.equal(await isThere(key), false, xml);
  }
  assert.equal(await isThere('report.txt'), true);
});

test('characters invalid in XML are refused in requests and escaped in responses', async () => {
  await put('/bucket/c%01d', 'x');
  for (const wrong of ['c\u0001d', 'c&#1;d', 'c&d', 'c</Key>'])
    assert.equal((await removeKeys(wrong)).code, 'MalformedXML', wrong);
  assert.match((await s3('GET', '/bucket?prefix=c')).text, /<Key>c&#x1;d<\/Key>/);
  assert.match((await s3('GET', '/bucket?prefix=c&encoding-type=url')).text, /<Key>c%01d<\/Key>/);
  assert.match((await s3('GET', '/bucket/no%02ne')).text, /<Key>no&#x2;ne<\/Key>/);
  await put('/bucket/line%0D', 'x');
  assert.match((await s3('GET', '/bucket?prefix=line')).text, /<Key>line&#xD;<\/Key>/);
  assert.equal((await removeKeys(...Array.from({ length: 1001 }, (_, i) => `${i}`))).code, 'MalformedXML');
});

test('a deletion whose conditions do not hold leaves the object', async () => {
  const { headers } = await put('/bucket/held', 'hello');
  const etag = String(headers.etag);
  const modified = String((await s3('HEAD', '/bucket/held')).headers['last-modified']);
  const under = (conditions: Record<string, string>) => ({ headers: conditions });
  const time = 'x-amz-if-match-last-modified-time';
  const size = 'x-amz-if-match-size';
  for (const wrong of [
    { 'If-Match': '"other"' },
    { [time]: 'Mon, 01 Jan 2024 00:00:00 GMT' },
    { [size]: '4' },
  ])
    await refused([412, 'PreconditionFailed'], 'DELETE', '/bucket/held', under(wrong));
  await refused([400, 'InvalidArgument'], 'DELETE', '/bucket/held', under({ [size]: 'x' }));
  await refused([501, 'NotImplemented'], 'DELETE', '/bucket/held', under({ 'If-None-Match': '*' }));
  await refused([404, 'NoSuchKey'], 'DELETE', '/bucket/none', under({ 'If-Match': '*' }));
  assert.equal(await isThere('held'), true);
  const right = { 'If-Match': etag, [time]: modified, [size]: '5' };
  assert.equal((await s3('DELETE', '/bucket/held', under(right))).status, 204);
  assert.equal(await isThere('held'), false);
});

test('each object in a batch delete has its own conditions', async () => {
  const { headers } = await put('/bucket/one', '1');
  await put('/bucket/two', '2');
  const object = (key: string, more: string) => `<Object><Key>${key}</Key>${more}</Object>`;
  const etag = `<ETag>${headers.etag}</ETag>`;
  const { text } = await remove(
    `<Delete>${object('one', `${etag}<Size>1</Size>`)}${object('two', etag)}${object('none', etag)}${object('never', '')}</Delete>`,
  );
  assert.match(text, /<Deleted><Key>one<\/Key><\/Deleted><Deleted><Key>never<\/Key><\/Deleted>/);
  assert.match(text, /<Error><Key>two<\/Key><Code>PreconditionFailed<\/Code>/);
  assert.match(text, /<Error><Key>none<\/Key><Code>NoSuchKey<\/Code>/);
  assert.deepEqual([await isThere('one'), await isThere('two')], [false, true]);
  const quiet = await remove(`<Delete><Quiet>true</Quiet>${object('two', '')}</Delete>`);
  assert.match(quiet.text, /<DeleteResult xmlns="[^"]+"\/>$/);
});

test('conditions reveal nothing about an object to callers who may not read it', async () => {
  const etag = String((await put('/bucket/secret', 'four')).headers.etag);
  const statement = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::bucket/secret',
  };
  const policy = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
  const headers = { 'Content-MD5': hash('md5', policy, 'base64') };
  assert.equal((await s3('PUT', '/bucket?policy', { body: policy, headers })).status, 204);
  const denied = [403, 'AccessDenied'] as const;
  for (const tag of [etag, '"other"']) {
    const matching = { 'If-Match': tag };
    await refused(denied, 'PUT', '/bucket/secret', { body: 'x', headers: matching });
    const copy = { ...matching, 'x-amz-copy-source': '/bucket/report.txt' };
    await refused(denied, 'PUT', '/bucket/secret', { headers: copy });
    const { text } = await s3('POST', '/bucket/secret?uploads');
    const upload = `/bucket/secret?uploadId=${/<UploadId>(.*?)</.exec(text)?.[1]}`;
    const part = await put(`${upload}&partNumber=1`, 'x');
    const list = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${part.headers.etag}</ETag></Part></CompleteMultipartUpload>`;
    await refused(denied, 'POST', upload, { body: list, headers: matching });
    await refused(denied, 'DELETE', '/bucket/secret', { headers: matching });
    const listed = await remove(`<Delete><Object><Key>secret</Key><ETag>${tag}</ETag></Object></Delete>`);
    assert.match(listed.text, /<Error><Key>secret<\/Key><Code>AccessDenied</);
  }
  await refused(denied, 'DELETE', '/bucket/secret', { headers: { 'x-amz-if-match-size': '4' } });
  assert.equal((await s3('DELETE', '/bucket/secret', { headers: { 'If-Match': '*' } })).status, 204);
  assert.equal((await s3('DELETE', '/bucket?policy')).status, 204);
});

test('the size limit of a delete request fits the longest keys, and larger bodies are refused', async () => {
  const remove = (count: number) =>
    removeKeys(...Array.from({ length: count }, (_, i) => String(i).padStart(1024, 'k')));
  assert.equal((await remove(1000)).status, 200);
  const tooLong = await remove(1300);
  assert.deepEqual([tooLong.status, tooLong.code], [400, 'EntityTooLarge']);
});

test('the journal names every object that was removed, however long the list', async () => {
  const keys = Array.from({ length: 40 }, (_, i) => `${i}`.padEnd(1000, 'k'));
  await Promise.all(keys.map((key) => put(pathTo('bucket', key), 'x')));
  const { headers } = await removeKeys('never-there', ...keys);
  const parts = (await collect(readJournal(server.data)))
    .filter((entry) => parseEnvelope(entry).requestId === headers['x-amz-request-id'])
    .map((entry) => parseBody(entry)?.additionalEventData);
  assert.deepEqual(
    parts.map((data) => `${data?.part}/${data?.parts}`),
    ['1/2', '2/2'],
  );
  assert.deepEqual(
    parts.flatMap((data) => data?.objects),
    keys.map((key) => ({ key })),
  );
});

test('the empty ETag deletes a delete marker but never an object, and needs no read permission', async () => {
  const configure = async (setting: string, body: string) => {
    const headers = { 'Content-MD5': hash('md5', body, 'base64') };
    assert.ok((await s3('PUT', `/suspended?${setting}`, { body, headers })).status < 300);
  };
  await s3('PUT', '/suspended');
  await configure(
    'versioning',
    '<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>',
  );
  const Statement = {
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:GetObject*',
    Resource: 'arn:aws:s3:::suspended/*',
  };
  await configure('policy', JSON.stringify({ Version: '2012-10-17', Statement }));
  const version = '/suspended/doc?versionId=null';
  const headers = { 'If-Match': '""' };
  await put('/suspended/doc', '');
  await refused([412, 'PreconditionFailed'], 'DELETE', version, { headers });
  await refused([403, 'AccessDenied'], 'DELETE', version, {
    headers: { ...headers, 'x-amz-if-match-size': '0' },
  });
  await s3('DELETE', '/suspended/doc');
  assert.equal((await s3('DELETE', version, { headers })).headers['x-amz-delete-marker'], 'true');
  await refused([404, 'NoSuchKey'], 'DELETE', version, { headers });
});
