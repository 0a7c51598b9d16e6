/** A repository in a bucket whose provider changes, adds and loses objects. */

import assert from 'node:assert/strict';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { bucketRepository, initBucketRepository, listKeys } from '../../src/backup/repository/bucket.ts';
import { CHUNK_SIZE, HEADER_SIZE, RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { readIdentity } from '../../src/backup/repository/identity.ts';
import { copyName, listCopies, newUpload, putFile } from '../../src/backup/repository/repository.ts';
import { salvageRecords } from '../../src/backup/repository/salvage.ts';
import type { BucketClient } from '../../src/platform/bucket/client.ts';
import { BucketError } from '../../src/platform/bucket/errors.ts';
import { failWith, ignore } from './in-memory.ts';

const POINT = 'points/1';
const COPY = copyName('notes/1');
const refusal = new BucketError('refused', 'the store ignores conditional writes');
const cipherOf = (generation: number) =>
  new RepositoryCipher({ generation, key: Buffer.alloc(32, generation).toString('base64') });

function setUp() {
  const objects = new Map<string, Buffer>();
  const client = {
    url: 's3://bucket',
    checkAccess: ignore,
    get: async (key: string) => objects.get(key),
    size: async (key: string) => objects.get(key)?.length,
    remove: async (key: string) => objects.delete(key),
    list: (under = '') => [...objects.keys()].flatMap((key) => (key.startsWith(under) ? { key } : [])),
    async put(key: string, content: Buffer | AsyncIterable<Buffer>) {
      objects.set(key, Buffer.isBuffer(content) ? content : await buffer(content));
      return true;
    },
    async *read(key: string, { start = 0, end = Infinity }) {
      yield objects.get(key)?.subarray(start, end) ?? Promise.reject(new BucketError('missing', key));
    },
  } as unknown as BucketClient;
  return {
    objects,
    client,
    open: (generation = 1) => bucketRepository(client, cipherOf(generation)),
    flipBit(key: string, at = HEADER_SIZE) {
      const bytes = objects.get(key) ?? assert.fail();
      bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at);
    },
  };
}

test('a repository needs a store that passes the check, and an unused prefix', async (t) => {
  const { client, objects, open } = setUp();
  const init = () => initBucketRepository(client, 'id');
  objects.set('other', Buffer.alloc(0));
  await assert.rejects(init(), /is not empty/);
  objects.clear();
  t.mock.method(client, 'checkAccess', failWith(refusal), { times: 1 });
  await assert.rejects(init(), refusal);
  t.mock.method(client, 'put', async () => false, { times: 1 });
  await assert.rejects(init(), /is not empty/);
  await init();
  assert.equal((await readIdentity(open())).id, 'id');
});

test('probes check the store until it has passed once, and leave nothing', async (t) => {
  const { client, objects, open } = setUp();
  await initBucketRepository(client, 'id');
  const repository = open();
  const { mock } = t.mock.method(client, 'checkAccess');
  mock.mockImplementationOnce(failWith(refusal));
  await assert.rejects(repository.probe(), refusal);
  await repository.probe();
  await repository.probe();
  assert.deepEqual([mock.callCount(), objects.size], [2, 1]);
});

test('a file that cannot be read is named with the reason', async () => {
  const { objects, open, flipBit } = setUp();
  const fails = (problem: string, repository = open()) =>
    assert.rejects(repository.read(POINT, 0, 1), { code: 'damaged', message: `${POINT} is ${problem}` });
  await fails('missing');
  await putFile(open(), POINT, 'content');
  await fails('damaged, or encrypted for another seal', open(2));
  flipBit(POINT);
  await fails('damaged');
  const reading = open();
  await reading.size(POINT);
  objects.clear();
  await fails('missing', reading);
  objects.set(POINT, Buffer.alloc(3));
  await fails('damaged');
});

test('salvage skips a chunk that fails its tag, and finds the records of all other chunks', async () => {
  const { open, flipBit } = setUp();
  // Each record fills one chunk, and the last ones are beyond the first read of the file.
  const numbers = [...Array(20).keys()];
  const records = numbers.map((number) => {
    const head = JSON.stringify(['range', 'pack', number]);
    const record = Buffer.alloc(CHUNK_SIZE);
    record.writeUInt32BE(head.length, 0);
    record.writeUInt32BE(CHUNK_SIZE - 8 - head.length, 4);
    record.write(head, 8);
    return record;
  });
  const repository = open();
  const upload = newUpload('ranges/1');
  await repository.append(upload, 0, Buffer.concat(records));
  await repository.publish(upload);
  flipBit('ranges/1', HEADER_SIZE + CHUNK_SIZE + 1000);
  const found = await Array.fromAsync(salvageRecords(open(), 'ranges/1', 'range'), ([head]) => head[2]);
  assert.deepEqual(found, numbers.toSpliced(1, 1));
});

test('a small file is read with one request, and a missing one has no size', async (t) => {
  const { client, open } = setUp();
  assert.equal(await open().size(POINT), undefined);
  await putFile(open(), POINT, 'content');
  const { mock } = t.mock.method(client, 'read');
  assert.deepEqual([String(await open().read(POINT, 3, 99)), mock.callCount()], ['tent', 1]);
});

test('an outline is returned only for an undamaged recovery point of another seal', async () => {
  const { open, flipBit } = setUp();
  await putFile(open(), POINT, 'content');
  assert.equal(await open().outline(POINT), undefined);
  assert.equal((await open(2).outline(POINT))?.seal, 1);
  flipBit(POINT);
  assert.equal(await open(2).outline(POINT), undefined);
});

test('an outline that does not fit is refused', () =>
  assert.rejects(buffer(cipherOf(1).encrypt(POINT, [], () => 'x'.repeat(2049))), /outline is too long/));

test('recovery points, copies and uploads are listed by name, and unrelated objects are ignored', async () => {
  const { objects, open } = setUp();
  const repository = open();
  const upload = newUpload('points/2');
  for (const name of [POINT, COPY]) await putFile(repository, name, 'content');
  for (const name of ['short', 'long'.repeat(20)]) objects.set(`files/1/00/${name}`, Buffer.alloc(0));
  await repository.append(upload, 0, Buffer.alloc(1));
  assert.deepEqual(await repository.list('partial'), [upload.id]);
  await repository.remove(upload.id);
  assert.deepEqual(await repository.list('points'), [POINT]);
  assert.deepEqual(await Array.fromAsync(listCopies(repository)), [COPY]);
});

test('only the copies of earlier seals are removed, and the first seal needs no listing for that', async (t) => {
  const { client, open } = setUp();
  const seals = [open(1), open(2), open(3)];
  for (const repository of seals) await putFile(repository, COPY, 'content');
  const { mock } = t.mock.method(client, 'list');
  await open(1).removeEarlierCopies();
  assert.equal(mock.callCount(), 0);
  await open(2).removeEarlierCopies();
  assert.deepEqual(await Promise.all(seals.map((each) => each.size(COPY))), [undefined, 7, 7]);
});

test('a listing cannot fill the memory', async () => {
  let left = 2_000_001;
  const next = () => ({ done: left-- === 0, value: { key: POINT } });
  const client = { list: () => ({ [Symbol.asyncIterator]: () => ({ next }) }) } as unknown as BucketClient;
  await assert.rejects(listKeys(client, 'points'), /too many objects/);
});

test('a few copies are listed as one group, and many in several that have each copy once', async () => {
  const repository = setUp().open();
  const names = Array.from({ length: 1001 }, (_, i) => copyName(`notes/${i}`));
  for (const name of names.slice(1)) await putFile(repository, name, '');
  assert.equal((await repository.list('files')).length, 1);
  await putFile(repository, copyName('notes/0'), '');
  assert.equal((await repository.list('files')).length, 64);
  assert.deepEqual((await Array.fromAsync(listCopies(repository))).sort(), names.sort());
});
