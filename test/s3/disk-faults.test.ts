/** The disk under S3's content is full, fails, or has lost bytes. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import fsPromises, { mkdir, open, writeFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { spaceForContent } from '../../src/base/files/disk-space.ts';
import { Staging } from '../../src/s3/content/bucket/staging.ts';
import { DiskReserve } from '../../src/s3/content/disk-reserve.ts';
import { ObjectFiles } from '../../src/s3/content/files.ts';
import { PackWriter } from '../../src/s3/content/pack-writer.ts';
import { failingWith, replaceBuiltin } from '../support/replace-builtin.ts';
import { temporaryFolder } from './object-file.ts';

const MIB = 1024 ** 2;
const quota = { grow: () => undefined, [Symbol.dispose]: () => undefined };

/** Returns a disk that has only its reserve left. */
function fullDisk() {
  const total = 100_000 * MIB;
  const empty = { bytes: total, total, files: 1e9 };
  return { ...empty, bytes: total - spaceForContent(empty).bytes };
}

test('an upload gets the space of deleted objects, but never the reserve', async () => {
  const disk = fullDisk();
  let deleted = 2 * MIB;
  const reserve = new DiskReserve(
    () => disk,
    async () => {
      disk.bytes += deleted;
      deleted = 0;
    },
  );
  using upload = await reserve.reserve(MIB, quota);
  await assert.rejects(reserve.reserve(3 * MIB, quota), { code: 'full' });
  await assert.rejects(async () => upload.grow(3 * MIB), { code: 'full' });
});

test('a part on its way to a bucket is not staged on a full disk', async () => {
  await using folder = await temporaryFolder();
  using _ = replaceBuiltin(fs, 'statfsSync', () => ({ bavail: 1, blocks: 1e6, bsize: 4096, files: 0 }));
  const staged = new Staging(folder.path(''), 0).inWholeParts(Readable.from([Buffer.from('part')]));
  await assert.rejects(Array.fromAsync(staged), { code: 'full' });
});

test('a staged part that has lost its end is not filled up with other memory', async () => {
  await using folder = await temporaryFolder();
  const file = await open(folder.path('staged'), 'w+');
  using _ = replaceBuiltin(fsPromises, 'open', async (path: string) => {
    fs.renameSync(folder.path('staged'), path);
    return file;
  });
  async function* body() {
    yield Buffer.from('part');
    await file.truncate(3);
  }
  await assert.rejects(
    Array.fromAsync(new Staging(folder.path(''), 0).inWholeParts(body())),
    /ends too early/,
  );
});

test('an object that waits behind a failed write of its pack fails too', async () => {
  await using folder = await temporaryFolder();
  const writer = new PackWriter(folder.path(''));
  const second = Promise.withResolvers<void>();
  using fault = replaceBuiltin(fsPromises, 'open', () => {
    fault[Symbol.dispose]();
    second.resolve(writer.add(Buffer.from('second')).durable);
    failingWith('EIO')();
  });
  await assert.rejects(writer.add(Buffer.from('first')).durable, { code: 'EIO' });
  await assert.rejects(second.promise, { code: 'EIO' });
  await writer.close();
});

test('a file that cannot be removed is reported, and the others are removed', async () => {
  await using folder = await temporaryFolder();
  const failures: unknown[] = [];
  const files = await ObjectFiles.open(folder.path('objects'), (error) => failures.push(error));
  const [stuck, other] = [files.newName(), files.newName()];
  await mkdir(files.path(stuck));
  await writeFile(files.path(other), 'sealed');
  files.remove([stuck, other]);
  await files.close();
  assert.ok(String(failures).includes(stuck));
  assert.ok(!fs.existsSync(files.path(other)));
});
