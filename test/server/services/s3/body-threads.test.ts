import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { BodyThreads } from '../../../../src/server/services/s3/content/body-threads.ts';
import { ObjectKey } from '../../../../src/server/services/s3/envelope/object-key.ts';
import { endStream, startStream } from '../../../../src/server/services/s3/envelope/sealed-file.ts';
import { bindingOf, pattern, read, temporaryFolder } from './object-file.ts';

const PIECES = [1, 65_536, 300_000, 262_144, 1_000_000, 77];

test('bodies written concurrently by threads are intact and have correct digests', async () => {
  await using folder = await temporaryFolder();
  const threads = new BodyThreads();
  try {
    await Promise.all(
      PIECES.map(async (piece, index) => {
        const key = ObjectKey.generate();
        const binding = bindingOf();
        const path = folder.path(`${index}`);
        const plaintext = pattern(1_500_000 + index);
        const stream = startStream(key);
        const writer = threads.create({ ownFile: true, ...stream, md5: true, checksums: ['sha256'] }, path);
        const size = piece === 1 ? 1000 : plaintext.length;
        for (let at = 0; at < size; at += piece)
          await writer.write(plaintext.subarray(at, Math.min(at + piece, size)));
        const { md5, checksums } = await writer.digests();
        await writer.finish(endStream(key, binding, stream, { size }));
        const written = plaintext.subarray(0, size);
        assert.equal(md5, hash('md5', written));
        assert.deepEqual(checksums, [{ algorithm: 'sha256', value: hash('sha256', written, 'base64') }]);
        assert.ok((await read(path, key, size)).equals(written), `pieces of ${piece} bytes`);
      }),
    );
  } finally {
    await threads.close();
  }
});

test('a body that cannot be written fails with the system error, without affecting others', async () => {
  await using folder = await temporaryFolder();
  const threads = new BodyThreads();
  const start = (path: string) =>
    threads.create(
      {
        ownFile: true,
        ...startStream(ObjectKey.generate()),
        md5: false,
        checksums: [],
      },
      path,
    );
  try {
    const failing = start(folder.path('no-folder/body'));
    await assert.rejects(
      async () => {
        for (let n = 0; n < 20; n++) await failing.write(Buffer.alloc(300_000));
      },
      { code: 'ENOENT' },
    );
    await failing.abort();
    const aborted = start(folder.path('aborted'));
    for (let n = 0; n < 10; n++) await aborted.write(Buffer.alloc(300_000));
    await aborted.abort();
    await assert.rejects(readFile(folder.path('aborted')), { code: 'ENOENT' });
  } finally {
    await threads.close();
  }
});

test('a body is refused if its thread exits', async () => {
  await using folder = await temporaryFolder();
  const threads = new BodyThreads();
  const options = { ownFile: true, md5: false, checksums: [] };
  const writer = threads.create({ ...options, ...startStream(ObjectKey.generate()) }, folder.path('body'));
  await writer.write(Buffer.alloc(300_000));
  await threads.close();
  await assert.rejects(async () => writer.digests(), /ended/);
});
