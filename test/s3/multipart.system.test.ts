/** Multipart uploads over the wire. */
import assert from 'node:assert/strict';
import { createHash, hash } from 'node:crypto';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { waitFor } from '../support/polling.ts';
import { rounds } from '../support/random.ts';
import { folderOnly, startServer, type TestServer } from '../support/server.ts';
import { pattern } from './object-file.ts';
import {
  expectRefusal,
  pathTo,
  type Refused,
  type S3Call,
  type S3Options,
  type S3Reply,
  s3Caller,
} from './s3-raw.ts';

const MIB = 1024 * 1024;
const PART = 5 * MIB;
const SSE = 'x-amz-server-side-encryption';

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
  assert.equal((await s3('PUT', '/parts')).status, 200);
});
after(() => server.stop());

const refused: Refused = (...request) => expectRefusal(s3, ...request);
const element = (text: string, name: string): string =>
  new RegExp(`<${name}>(.*?)</${name}>`).exec(text)?.[1] ?? '';
const ok = async (method: string, path: string, options?: S3Options): Promise<S3Reply> => {
  const reply = await s3(method, path, options);
  assert.ok(reply.status < 300, `${method} ${path}: ${reply.status} ${reply.text}`);
  return reply;
};
const begin = async (path: string, headers: Record<string, string> = {}): Promise<string> =>
  element((await ok('POST', `${path}?uploads`, { headers })).text, 'UploadId');
const putPart = async (path: string, id: string, number: number, body: Buffer, headers = {}) => {
  const reply = await ok('PUT', `${path}?partNumber=${number}&uploadId=${id}`, { body, headers });
  return { number, etag: String(reply.headers.etag), reply };
};
type Named = { readonly number: number; readonly etag: string; readonly sum?: string };
const listOf = (parts: readonly Named[]): string =>
  `<CompleteMultipartUpload>${parts
    .map(
      ({ number, etag, sum = '' }) =>
        `<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag>${sum}</Part>`,
    )
    .join('')}</CompleteMultipartUpload>`;
const complete = (path: string, id: string, parts: readonly Named[], headers = {}) =>
  ok('POST', `${path}?uploadId=${id}`, { body: listOf(parts), headers });
const tagOf = (...bodies: readonly Buffer[]): string => {
  const md5 = createHash('md5');
  for (const body of bodies) md5.update(hash('md5', body, 'buffer'));
  return `"${md5.digest('hex')}-${bodies.length}"`;
};
/** The files of objects and parts, without packs. */
const files = () => new Set(globSync('??/*', { cwd: join(server.data, 'objects') }));
const untilNewFiles = (count: number, earlier: ReadonlySet<string>) =>
  folderOnly.skip || waitFor(`${count} new files`, async () => files().difference(earlier).size === count);

const one = pattern(PART);
const two = Buffer.from(pattern(PART + 70_000)).reverse();
const last = Buffer.from('the end');
const all = Buffer.concat([one, two, last]);

for (const [name, headers] of [
  ['SSE-S3', {}],
  ['SSE-KMS', { [SSE]: 'aws:kms' }],
] as const)
  test(`parts uploaded in any order, or repeatedly, form one object: ${name}`, async () => {
    const before = files();
    const path = `/parts/${name}`;
    const id = await begin(path, { ...headers, 'Content-Type': 'text/x', 'x-amz-meta-a': 'b' });
    await refused([404, 'NoSuchKey'], 'GET', path);
    const named = await Promise.all([
      putPart(path, id, 9, last),
      putPart(path, id, 4, two),
      putPart(path, id, 1, last).then(() => putPart(path, id, 1, one)),
      putPart(path, id, 5, one),
    ]);
    const [ninth, fourth, first] = named;
    const listed = (await ok('GET', `${path}?uploadId=${id}`)).text;
    assert.equal(listed.match(/<Part>/g)?.length, 4);
    assert.ok(listed.includes(`<Size>${two.length}</Size>`));
    const done = await complete(path, id, [first, fourth, ninth]);
    const found = await ok('GET', path);
    assert.ok(found.bytes.equals(all));
    const etag = String(found.headers.etag);
    assert.ok(done.text.includes(etag.replaceAll('"', '&quot;')), done.text);
    if (name === 'SSE-S3') assert.equal(etag, tagOf(one, two, last));
    assert.match(etag, /^"[0-9a-f]{32}-3"$/);
    assert.deepEqual([found.headers['content-type'], found.headers['x-amz-meta-a']], ['text/x', 'b']);
    assert.equal(found.headers[SSE], name === 'SSE-S3' ? 'AES256' : 'aws:kms');
    // A client whose answer was lost asks again.
    assert.equal((await complete(path, id, [first, fourth, ninth])).text, done.text);
    await refused([404, 'NoSuchUpload'], 'POST', `${path}?uploadId=${id}`, { body: listOf([first]) });
    await refused([404, 'NoSuchUpload'], 'PUT', `${path}?partNumber=1&uploadId=${id}`, { body: 'x' });

    const ranges = [
      [0, 9],
      [PART - 5, PART + 5],
      [PART + two.length - 1, all.length - 1],
      [70_000, all.length - 3],
    ] as const;
    for (const [from, to] of ranges) {
      const part = await ok('GET', path, { headers: { Range: `bytes=${from}-${to}` } });
      assert.ok(part.bytes.equals(all.subarray(from, to + 1)), `${from} to ${to}`);
    }
    const part = await ok('GET', `${path}?partNumber=4`);
    assert.ok(part.bytes.equals(two));
    assert.deepEqual(
      [part.status, part.headers['x-amz-mp-parts-count'], part.headers['content-range']],
      [206, '3', `bytes ${PART}-${PART + two.length - 1}/${all.length}`],
    );
    assert.equal((await ok('HEAD', `${path}?partNumber=9`)).headers['content-length'], '7');
    await refused([416, 'InvalidPartNumber'], 'GET', `${path}?partNumber=5`);
    // Two more than those of the object are gone: the one that was replaced, and the one that was not named.
    await untilNewFiles(3, before);
    await ok('PUT', path, { headers: { 'x-amz-copy-source': path, 'x-amz-metadata-directive': 'REPLACE' } });
    assert.ok((await ok('GET', path)).bytes.equals(all));
    await untilNewFiles(1, before);
    await ok('DELETE', path);
    await untilNewFiles(0, before);
  });

describe('checksums', () => {
  const sum = (name: string, value: string) => `<Checksum${name}>${value}</Checksum${name}>`;
  const crc = (body: Buffer): Buffer => {
    const out = Buffer.alloc(4);
    out.writeUInt32BE(crc32(body));
    return out;
  };

  test('of the whole object are combined from those of the parts', async () => {
    const path = '/parts/full';
    const asked = { 'x-amz-checksum-algorithm': 'CRC32', 'x-amz-checksum-type': 'FULL_OBJECT' };
    const id = await begin(path, asked);
    const whole = crc(all).toString('base64');
    const parts = [
      await putPart(path, id, 1, one, { 'x-amz-checksum-crc32': crc(one).toString('base64') }),
      await putPart(path, id, 2, two),
      await putPart(path, id, 3, last),
    ];
    assert.equal(parts[1]?.reply.headers['x-amz-checksum-crc32'], crc(two).toString('base64'));
    const wrong = { body: listOf(parts), headers: { 'x-amz-checksum-crc32': 'AAAAAA==' } };
    await refused([400, 'BadDigest'], 'POST', `${path}?uploadId=${id}`, wrong);
    const { text } = await complete(path, id, parts, { 'x-amz-checksum-crc32': whole });
    assert.ok(text.includes(sum('CRC32', whole)), text);
    const repeated = await complete(path, id, parts, { 'x-forwarded-proto': 'https' });
    assert.equal(repeated.text, text.replace('<Location>http:', '<Location>https:'));
    const found = await ok('GET', path, { headers: { 'x-amz-checksum-mode': 'ENABLED' } });
    assert.deepEqual(
      [found.headers['x-amz-checksum-crc32'], found.headers['x-amz-checksum-type']],
      [whole, 'FULL_OBJECT'],
    );
    const wanted = { 'x-amz-object-attributes': 'Checksum,ObjectParts' };
    const about = (await ok('GET', `${path}?attributes`, { headers: wanted })).text;
    assert.match(about, /<ObjectParts><PartsCount>3<\/PartsCount><\/ObjectParts>/);
  });

  for (const algorithm of ['sha256', 'sha1'])
    test(`of the parts form a composite checksum: ${algorithm}`, async () => {
      const name = algorithm.toUpperCase();
      const path = `/parts/${algorithm}`;
      const id = await begin(path, { 'x-amz-checksum-algorithm': name });
      const header = `x-amz-checksum-${algorithm}`;
      const sums = [one, last].map((body) => hash(algorithm, body, 'buffer'));
      const values = sums.map((each) => each.toString('base64'));
      await refused([400, 'InvalidRequest'], 'PUT', `${path}?partNumber=1&uploadId=${id}`, { body: 'x' });
      const put = async (i: number, body: Buffer) => ({
        ...(await putPart(path, id, i + 1, body, { [header]: values[i] })),
        sum: sum(name, values[i] ?? ''),
      });
      const parts = [await put(0, one), await put(1, last)];
      const other = [{ ...parts[0], sum: parts[1]?.sum }, parts[1]] as Named[];
      await refused([400, 'InvalidPart'], 'POST', `${path}?uploadId=${id}`, { body: listOf(other) });
      const ofOther = { body: listOf(parts.map((part) => ({ ...part, sum: sum('CRC32', 'AAAAAA==') }))) };
      await refused([400, 'BadDigest'], 'POST', `${path}?uploadId=${id}`, ofOther);
      const without = { body: listOf(parts.map(({ number, etag }) => ({ number, etag }))) };
      await refused([400, 'InvalidRequest'], 'POST', `${path}?uploadId=${id}`, without);
      await complete(path, id, parts);
      const expected = hash(algorithm, Buffer.concat(sums), 'base64');
      const wanted = { 'x-amz-object-attributes': 'ETag,Checksum,ObjectParts,ObjectSize,StorageClass' };
      const { text } = await ok('GET', `${path}?attributes`, { headers: wanted });
      assert.ok(text.includes(`${sum(name, expected)}<ChecksumType>COMPOSITE</ChecksumType>`), text);
      assert.ok(text.includes(`<PartNumber>2</PartNumber><Size>7</Size>${parts[1]?.sum}`), text);
      assert.ok(text.includes('<PartsCount>2</PartsCount>'), text);
      const listed = (await ok('GET', `/parts?prefix=${algorithm}`)).text;
      assert.match(listed, new RegExp(`<ChecksumAlgorithm>${name}<.*<ChecksumType>COMPOSITE<`));
      const given = async (method: string, query: string) =>
        (await ok(method, path + query, { headers: { 'x-amz-checksum-mode': 'ENABLED' } })).headers[header];
      assert.equal(await given('GET', ''), `${expected}-2`);
      assert.equal(await given('GET', '?partNumber=2'), values[1]);
      assert.equal(await given('HEAD', '?partNumber=1'), values[0]);
    });

  test('that are malformed or use another algorithm are refused', async () => {
    const asked = { 'x-amz-checksum-algorithm': 'SHA256', 'x-amz-checksum-type': 'FULL_OBJECT' };
    await refused([400, 'InvalidRequest'], 'POST', '/parts/no?uploads', { headers: asked });
    const id = await begin('/parts/no', { 'x-amz-checksum-algorithm': 'SHA256' });
    const part = `/parts/no?partNumber=1&uploadId=${id}`;
    const other = {
      body: 'x',
      headers: { 'x-amz-checksum-crc32': crc(Buffer.from('x')).toString('base64') },
    };
    await refused([400, 'InvalidRequest'], 'PUT', part, other);
    const wrong = { body: 'x', headers: { 'x-amz-checksum-sha256': hash('sha256', 'y', 'base64') } };
    await refused([400, 'BadDigest'], 'PUT', part, wrong);
    await ok('DELETE', `/parts/no?uploadId=${id}`);
  });
});

test('a conditional upload does not replace an object written since it began', async () => {
  const path = '/parts/condition';
  const put = async () => String((await ok('PUT', path, { body: 'x' })).headers.etag);
  const match = { 'If-Match': await put() };
  await delay(2);
  const id = await begin(path);
  const part = await putPart(path, id, 1, last);
  await delay(2);
  await put();
  const request = { body: listOf([part]), headers: match };
  await refused([409, 'ConditionalRequestConflict'], 'POST', `${path}?uploadId=${id}`, request);
  const again = await begin(path);
  await complete(path, again, [await putPart(path, again, 1, last)], match);
});

test('an If-None-Match upload fails if it began before the old object was deleted', async () => {
  const path = '/parts/deleted';
  await ok('PUT', path, { body: 'x' });
  const id = await begin(path);
  const isNew = { 'If-None-Match': '*' };
  const request = { body: listOf([await putPart(path, id, 1, last)]), headers: isNew };
  await refused([412, 'PreconditionFailed'], 'POST', `${path}?uploadId=${id}`, request);
  await ok('DELETE', path);
  await refused([409, 'ConditionalRequestConflict'], 'POST', `${path}?uploadId=${id}`, request);
  const again = await begin(path);
  await complete(path, again, [await putPart(path, again, 1, last)], isNew);
});

test('invalid parts and part lists are refused, and the upload stays open', async () => {
  const path = '/parts/wrong';
  const before = files();
  const id = await begin(path);
  const [first, second] = [await putPart(path, id, 1, last), await putPart(path, id, 2, last)];
  const post = (body: string, headers = {}) => ({ body, headers });
  const target = `${path}?uploadId=${id}`;
  await refused([400, 'EntityTooSmall'], 'POST', target, post(listOf([first, second])));
  await refused([400, 'InvalidPartOrder'], 'POST', target, post(listOf([second, first])));
  await refused([400, 'InvalidPartOrder'], 'POST', target, post(listOf([first, first])));
  await refused([400, 'InvalidPart'], 'POST', target, post(listOf([{ number: 3, etag: first.etag }])));
  await refused([400, 'InvalidPart'], 'POST', target, post(listOf([{ number: 1, etag: '"x"' }])));
  await refused([400, 'MalformedXML'], 'POST', target, post(listOf([])));
  await refused([400, 'InvalidRequest'], 'POST', target);
  await refused(
    [400, 'InvalidRequest'],
    'POST',
    target,
    post(listOf([first]), { 'x-amz-mp-object-size': '8' }),
  );
  for (const number of ['0', '10001', 'x', ''])
    await refused([400, 'InvalidArgument'], 'PUT', `${target}&partNumber=${number}`, { body: 'x' });
  await refused([400, 'InvalidArgument'], 'PUT', `${target}&partNumber=1`, {
    body: 'x',
    headers: { [SSE]: 'AES256' },
  });
  await refused([404, 'NoSuchUpload'], 'GET', `${path}?uploadId=x`);
  await refused([404, 'NoSuchUpload'], 'GET', `/parts/other?uploadId=${id}`);
  await ok('PUT', path, { body: 'there' });
  await refused([412, 'PreconditionFailed'], 'POST', target, post(listOf([first]), { 'if-none-match': '*' }));
  await complete(path, id, [second]);
  assert.equal((await ok('GET', path)).text, 'the end');
  await untilNewFiles(1, before);
});

test('a part requires an upload id and a part number, and accepts no object headers', async () => {
  const invalid = [400, 'InvalidArgument'] as const;
  const source = { 'x-amz-copy-source': '/parts/source' };
  for (const headers of [{}, source])
    for (const query of ['partNumber=1', 'partNumber=1&uploadId='])
      assert.match(
        await refused(invalid, 'PUT', `/parts/part?${query}`, { headers }),
        /does not accept partNumber without uploadId/,
      );
  await refused([405, 'MethodNotAllowed'], 'PUT', '/parts/part?uploadId=x', { body: 'x' });
  const id = await begin('/parts/part');
  const path = `/parts/part?partNumber=1&uploadId=${id}`;
  const directive = { 'x-amz-metadata-directive': 'REPLACE' };
  for (const headers of [
    { 'x-amz-tagging': 'a=b' },
    { 'x-amz-acl': 'private' },
    { 'x-amz-meta-a': 'b' },
    { ...source, ...directive },
  ])
    await refused(invalid, 'PUT', path, { headers });
  await ok('PUT', path, { body: 'x', headers: directive });
});

test('parts are copied from whole objects or from ranges', async () => {
  await ok('PUT', '/parts/source', { body: all });
  const id = await begin('/parts/copied');
  const copyPart = async (number: number, headers = {}) => {
    const target = `/parts/copied?partNumber=${number}&uploadId=${id}`;
    const { text } = await ok('PUT', target, {
      headers: { 'x-amz-copy-source': '/parts/source', ...headers },
    });
    return { number, etag: element(text, 'ETag').replaceAll('&quot;', '"') };
  };
  const range = (value: string) => ({ 'x-amz-copy-source-range': value });
  const parts = [await copyPart(1), await copyPart(2, range(`bytes=3-${PART + 2}`))];
  assert.equal(parts[1]?.etag, `"${hash('md5', all.subarray(3, PART + 3))}"`);
  for (const value of ['bytes=0-', 'bytes=5-4', `bytes=0-${all.length}`]) {
    const headers = { 'x-amz-copy-source': '/parts/source', ...range(value) };
    await refused([400, 'InvalidArgument'], 'PUT', `/parts/copied?partNumber=3&uploadId=${id}`, { headers });
  }
  await refused([400, 'InvalidRequest'], 'PUT', `/parts/copied?partNumber=3&uploadId=${id}`, {
    headers: { 'x-amz-copy-source': '/parts/source', ...range(`bytes=${all.length}-${all.length}`) },
  });
  await complete('/parts/copied', id, parts);
  assert.ok((await ok('GET', '/parts/copied')).bytes.equals(Buffer.concat([all, all.subarray(3, PART + 3)])));
});

test('uploading a part again during completion does not lose the content', async () => {
  for (let round = 0; round < rounds(16); round++) {
    const path = `/parts/again-${round}`;
    const id = await begin(path);
    const part = await putPart(path, id, 1, last);
    // Some of them are stored after the list of parts was read, and before it becomes the object.
    const again = [1, 2, 3].map(() => s3('PUT', `${path}?partNumber=1&uploadId=${id}`, { body: last }));
    await delay(round % 4);
    const [done, twice] = await Promise.all([complete(path, id, [part]), complete(path, id, [part])]);
    assert.equal(twice.text, done.text);
    await Promise.all(again);
    assert.equal((await ok('GET', path)).text, 'the end');
  }
});

test('uploads of one key are listed oldest first', async () => {
  const begun: string[] = [];
  for (let i = 0; i < 4; i++) {
    begun.push(await begin('/parts/aged'));
    await delay(2);
  }
  const { text } = await ok('GET', '/parts?uploads&prefix=aged');
  assert.deepEqual(
    [...text.matchAll(/<UploadId>(.*?)</g)].map(([, id]) => id),
    begun,
  );
  for (const id of begun) await ok('DELETE', `/parts/aged?uploadId=${id}`);
});

test('uploads are listed by key, and deleted with their bucket', async () => {
  await ok('PUT', '/listed');
  const before = files();
  const keys = ['a', 'a', 'a!', 'b/1', 'b/2', 'c'];
  for (const key of keys.map((name) => pathTo('listed', name))) await putPart(key, await begin(key), 1, last);
  const found: string[] = [];
  for (let query = ''; ; ) {
    const { text } = await ok('GET', `/listed?uploads&max-uploads=2&delimiter=%2F${query}`);
    found.push(...[...text.matchAll(/<(?:Key|Prefix)>(.*?)</g)].map(([, key = '']) => key));
    if (element(text, 'IsTruncated') === 'false') break;
    const [key, id] = [element(text, 'NextKeyMarker'), element(text, 'NextUploadIdMarker')];
    query = `&key-marker=${encodeURIComponent(key)}&upload-id-marker=${id}`;
  }
  assert.deepEqual(found, ['a', 'a', 'a!', 'b/', 'c']);
  const after = await ok('GET', '/listed?uploads&key-marker=a');
  assert.deepEqual(
    [...after.text.matchAll(/<Key>(.*?)</g)].map(([, key]) => key),
    ['a!', 'b/1', 'b/2', 'c'],
  );
  await ok('DELETE', '/listed');
  await untilNewFiles(0, before);
  await ok('PUT', '/listed');
  assert.ok(!(await ok('GET', '/listed?uploads')).text.includes('<Upload>'));
});

test('parts are listed in pages', async () => {
  const path = '/parts/pages';
  const id = await begin(path);
  for (const number of [7, 2, 5, 10_000]) await putPart(path, id, number, last);
  const page = async (marker: string) => {
    const { text } = await ok('GET', `${path}?uploadId=${id}&max-parts=2&part-number-marker=${marker}`);
    const numbers = [...text.matchAll(/<PartNumber>(\d+)</g)].map(([, number]) => Number(number));
    return [numbers, element(text, 'IsTruncated'), element(text, 'NextPartNumberMarker')];
  };
  assert.deepEqual(await page('0'), [[2, 5], 'true', '5']);
  assert.deepEqual(await page('5'), [[7, 10_000], 'false', '10000']);
  await refused([400, 'InvalidArgument'], 'PUT', `${path}?partNumber=10001&uploadId=${id}`, { body: last });
  await ok('DELETE', `${path}?uploadId=${id}`);
});
