import assert from 'node:assert/strict';
import { mkdir, rename, rm, rmdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { ObjectFiles } from '../../../../src/server/services/s3/content/files.ts';
import { ObjectKey } from '../../../../src/server/services/s3/envelope/object-key.ts';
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
