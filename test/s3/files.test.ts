import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import fs, { mkdir, readFile, rename, rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { BodyThreads } from '../../src/s3/content/body-threads.ts';
import { ObjectFiles } from '../../src/s3/content/files.ts';
import { folderStore } from '../../src/s3/content/folder-store.ts';
import { Packs } from '../../src/s3/content/packs.ts';
import { ObjectKey } from '../../src/s3/envelope/object-key.ts';
import { startStream } from '../../src/s3/envelope/sealed-file.ts';
import { createVolatileFolder } from '../support/power-cut.ts';
import { replaceBuiltin } from '../support/replace-builtin.ts';
import { bindingOf, openWriter, temporaryFolder } from './object-file.ts';

test('a folder that failed to open is synced on a later attempt', async () => {
  await using folder = await temporaryFolder();
  const files = await ObjectFiles.open(folder.path('objects'), (error) => assert.fail(String(error)));
  const name = files.newName();
  const shard = dirname(files.path(name));
  await rmdir(shard);
  const failed = await Promise.allSettled([files.sync(name), files.sync(name)]);
  assert.deepEqual(
    failed.map((each) => each.status === 'rejected' && each.reason.code),
    ['ENOENT', 'ENOENT'],
  );
  await mkdir(shard);
  await Promise.all([files.sync(name), files.sync(name)]);
  await files.close();
});

test('a replaced folder is not mistaken for the current one', async () => {
  await using folder = await temporaryFolder();
  const files = await ObjectFiles.open(folder.path('objects'), (error) => assert.fail(String(error)));
  const name = files.newName();
  const shard = dirname(files.path(name));
  await files.sync(name);
  await rename(shard, `${shard}.away`);
  await mkdir(shard);
  await assert.rejects(files.sync(name), /no longer there/);
  await files.sync(name);
  await files.close();
});

test('a large object whose file was removed while it was written is refused', async () => {
  await using folder = await temporaryFolder();
  const path = folder.path('large');
  const writer = openWriter(path, bindingOf(), ObjectKey.generate());
  const size = 2_000_000;
  await writer.write(Buffer.alloc(size));
  await writer.write(Buffer.alloc(size));
  await rm(path);
  await assert.rejects(writer.finish({ size: 2 * size }), /no longer there/);
  await writer.abort();
});

/** Replaces `unlink` by one that takes a turn of the event loop, and counts its calls. */
function countRemovals(t: TestContext) {
  const counts = { running: 0, mostAtOnce: 0, done: 0 };
  const replaced = replaceBuiltin(fs, 'unlink', async () => {
    counts.running += 1;
    counts.mostAtOnce = Math.max(counts.mostAtOnce, counts.running);
    await turn();
    counts.running -= 1;
    counts.done += 1;
  });
  t.after(() => replaced[Symbol.dispose]());
  return counts;
}

test('the removals that a snapshot has held back do not fill the thread pool when it ends', async (t) => {
  await using folder = await temporaryFolder();
  const snapshot = Promise.withResolvers<boolean>();
  const mayRemove = t.mock.fn(() => snapshot.promise);
  const files = await ObjectFiles.open(folder.path('objects'), assert.ifError, mayRemove);
  const counts = countRemovals(t);
  for (let call = 0; call < 500; call += 1) {
    files.remove([files.newName()]);
    await turn();
  }
  assert.deepEqual([mayRemove.mock.callCount(), counts.mostAtOnce], [1, 0]);
  snapshot.resolve(true);
  await files.close();
  assert.deepEqual([counts.done, counts.mostAtOnce], [500, 4]);
});

test('a file is kept if the backup has only allowed the removal of earlier ones', async (t) => {
  await using folder = await temporaryFolder();
  const first = Promise.withResolvers<boolean>();
  const answers = [first.promise];
  const mayRemove = async () => answers.shift() ?? false;
  const files = await ObjectFiles.open(folder.path('objects'), assert.ifError, mayRemove);
  const counts = countRemovals(t);
  files.remove([files.newName()]);
  await turn();
  files.remove([files.newName()]);
  first.resolve(true);
  await files.close();
  assert.equal(counts.done, 1);
});

test('the file of an object survives a power cut as soon as its writer has finished', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  const files = await ObjectFiles.open(join(folder, 'objects'), assert.ifError);
  const store = folderStore(files, {} as Packs, new BodyThreads());
  const name = store.newName();
  const options = { ownFile: true, md5: false, checksums: [], ...startStream(ObjectKey.generate()) };
  const writer = store.createWriter(name, 4, options);
  await writer.write(Buffer.from('text'));
  await writer.finish(Buffer.from('manifest'));
  const path = files.path(name);
  assert.deepEqual(await readFile(path.replace(folder, cutPower())), await readFile(path));
  await files.close();
});

test('a power cut keeps the name of a new pack, and the objects of a compacted one', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  const packs = await Packs.open(join(folder, 'packs'));
  const { place } = packs.add(Buffer.from('kept'));
  await packs.add(randomBytes(100_000)).durable;
  const afterCut = () => readFile(packs.path(place).replace(folder, cutPower()));
  // A pack is opened for synchronous writes, which this power cut does not see.
  await afterCut();
  await packs.close();
  await packs.keepOnly(place.pack, [place]);
  assert.equal((await afterCut()).toString('utf8', 0, 5), 'kept\0');
});
