/** Which content a backup copies, which it records as lost, and which failures make it try again. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { openArchive, readRecords } from '../../src/backup/repository/archive.ts';
import { encryptRowName } from '../../src/backup/repository/encrypted-records.ts';
import { withProgress } from '../../src/backup/repository/progress.ts';
import { copyName } from '../../src/backup/repository/repository.ts';
import { restoreFromSpans } from '../../src/backup/restore/spans.ts';
import { TargetFiles } from '../../src/backup/restore/target-files.ts';
import { captureTable } from '../../src/backup/volumes/capture.ts';
import { ContentWriter } from '../../src/backup/write/content.ts';
import { Gmac } from '../../src/base/crypto/gcm.ts';
import { bundleTable } from '../../src/platform/audit/tree-rows.ts';
import { BucketError } from '../../src/platform/bucket/errors.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import { openDiskMap } from '../../src/platform/database/sqlite/loader.ts';
import type { FileRef } from '../../src/platform/database/table.ts';
import { MissingObject } from '../../src/s3/index.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { cipher, failWith, ignore, memoryServer, rowOf } from './in-memory.ts';

const BYTES = Buffer.from('sealed');
const generation = 'a'.repeat(32);
const gmac = new Gmac().update(BYTES).digest();
const small = { path: 'objects/packs/1', range: { at: 0, size: BYTES.length }, generation, gmac };
const large = { path: `objects/aa/${generation}`, sizes: { min: 1, max: 9 }, gmac };
const outage = new BucketError('unavailable', 'the store is down');
const lost = { lost: 1, lostRows: [encryptRowName({ cipher }, 'note a')] };

/** `read` stands for every object of the bucket. */
function setUp(read: () => Promise<Buffer> = async () => BYTES) {
  const server = memoryServer();
  const { source, repository } = server;
  source.bucket = {
    locate: () => ({ readSmall: read, readInto: read, open: async () => ({ fill: read, close: ignore }) }),
  };
  async function write(rows: Iterable<Row>) {
    const index = await new ContentWriter(repository, source, 'content/1', true).write(rows);
    const { lost, lostRows } = index.summary;
    return lost === 0 ? 'complete' : { lost, lostRows };
  }
  return { ...server, write };
}

for (const [size, ref] of Object.entries({ small, large })) {
  const row = rowOf('note', ref);

  test(`a ${size} object counts as lost if it is missing or altered in its bucket, but not during an outage`, async () => {
    assert.equal(await setUp().write([rowOf('key', {}), row]), 'complete');
    assert.deepEqual(
      await setUp(failWith(new MissingObject(Buffer.alloc(16), 'damaged'))).write([row]),
      lost,
    );
    assert.deepEqual(await setUp(async () => Buffer.from('forged')).write([row]), lost);
    await assert.rejects(setUp(failWith(outage)).write([row]), outage);
  });

  test(`${size} objects are copied while rows are still read, so that memory does not grow with them`, async () => {
    const rows = Array<Row>(5000).fill(row).values();
    await assert.rejects(setUp(failWith(outage)).write(rows), outage);
    assert.equal(rows.next().done, false);
  });
}

test('an object that is already in the repository is not read from the bucket', async () => {
  const { source, repository, write } = setUp();
  await repository.copy(copyName(large.path), BYTES);
  source.bucket = { locate: () => assert.fail('the bucket is asked') };
  assert.equal(await write([rowOf('note', large)]), 'complete');
});

test('a bundle of the log passes through the server only if its file is damaged or missing', async (t) => {
  const data = await temporaryFolder(t);
  await mkdir(join(data, 'tiles'));
  const sha256 = hash('sha256', BYTES);
  const path = `tiles/${sha256}`;
  for (const [stored, reads] of [
    [undefined, 1],
    ['damaged', 1],
    [BYTES, 0],
  ] as const) {
    const { source, repository, write } = setUp();
    const readBundle = t.mock.fn(async () => BYTES);
    Object.assign(source, { data, tiles: { readBundle }, tableNamed: () => bundleTable });
    if (stored !== undefined) await writeFile(join(data, path), stored);
    assert.equal(await write([rowOf(bundleTable.name, { first: 0, sha256 })]), 'complete');
    assert.equal(readBundle.mock.callCount(), reads);
    assert.deepEqual(await repository.read(copyName(path), 0, BYTES.length), BYTES);
  }
});

test('the parts of an object are copied, and only a permanent error makes its part list count as lost', async () => {
  const rows = [rowOf('note', { ...small, isList: true })];
  const whole = setUp();
  const broken = setUp();
  whole.source.listedFiles = async () => [{ ...large, range: 'whole', isList: false }];
  assert.equal(await whole.write(rows), 'complete');
  const index = readRecords(whole.repository, await openArchive(whole.repository, 'content/1'));
  assert.deepEqual(await Array.fromAsync(index, ([[kind]]) => kind), ['list', 'span', 'file']);
  for (const error of [outage, Object.assign(new Error('busy'), { syscall: 'open', code: 'EMFILE' })]) {
    broken.source.listedFiles = failWith(error);
    await assert.rejects(broken.write(rows), error);
  }
  broken.source.listedFiles = failWith(new MissingObject(Buffer.alloc(16), 'damaged'));
  assert.deepEqual(await broken.write(rows), lost);
});

test('one small object is restored without reading the others, and only if it matches its row', async (t) => {
  const size = 32 * 1024;
  const bytes = Buffer.alloc(size, 'sealed');
  const refAt = (i: number) => ({
    ...small,
    range: { at: i * size, size },
    gmac: new Gmac().update(bytes).digest(),
    isList: false,
  });
  const { repository, write } = setUp(async () => bytes);
  assert.equal(await write(Array.from({ length: 200 }, (_, i) => rowOf('note', refAt(i)))), 'complete');
  using files = new TargetFiles(await temporaryFolder(t));
  using wanted = openDiskMap<FileRef>(join(files.folder, 'wanted'));
  wanted.set(`range ${small.path} ${100 * size}`, refAt(100));
  wanted.set(`range ${small.path} ${101 * size}`, { ...refAt(101), gmac });
  let read = 0;
  const counted = withProgress(repository, (total) => {
    read = total;
  });
  await restoreFromSpans(counted, ['content/1'], wanted, files);
  assert.deepEqual((await readFile(join(files.folder, small.path))).subarray(100 * size), bytes);
  assert.deepEqual(
    Array.from(wanted.entries(''), ([, ref]) => ref.gmac),
    [gmac],
  );
  assert.ok(read < 20 * size, `${read} bytes were read`);
});

test('a volume whose manifest is gone is lost', async () => {
  const { source, write } = setUp();
  source.tableNamed = () => captureTable.as<object>();
  source.captures.readManifest = ignore;
  const capture = rowOf(captureTable.name, { id: 'backup-a', disk: 'vol-a' });
  assert.deepEqual(await write([capture]), { lost: 1, lostRows: ['vol-a'] });
});
