import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { type FileHandle, open, readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { BodyThreads } from '../../src/s3/content/body-threads.ts';
import { FileSink } from '../../src/s3/content/file-bytes.ts';
import { ObjectKey } from '../../src/s3/envelope/object-key.ts';
import { endStream, startStream } from '../../src/s3/envelope/sealed-file.ts';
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

test('a body that ends at or beside the end of a slot reaches a sink intact', async (t) => {
  await using folder = await temporaryFolder();
  const threads = new BodyThreads();
  t.after(() => threads.close());
  for (const size of [0, 2 ** 19, 2 ** 19 + 1, 2 ** 20 - 1, 2 ** 20, 3 * 2 ** 19]) {
    const key = ObjectKey.generate();
    const stream = startStream(key);
    const path = folder.path(`${size}`);
    const writer = threads.create({ ownFile: true, ...stream, md5: true, checksums: [] }, new FileSink(path));
    await writer.write(pattern(size));
    assert.equal((await writer.digests()).md5, hash('md5', pattern(size)));
    await writer.finish(endStream(key, bindingOf(), stream, { size }));
    assert.ok((await read(path, key, size)).equals(pattern(size)), `${size} bytes`);
  }
});

test('the key of a body is erased even if the body is aborted before its first byte', async (t) => {
  await using folder = await temporaryFolder();
  const threads = new BodyThreads();
  t.after(() => threads.close());
  const stream = startStream(ObjectKey.generate());
  await threads.create({ ownFile: true, ...stream, md5: false, checksums: [] }, folder.path('body')).abort();
  assert.ok(stream.streamKey.every((byte) => byte === 0));
});

test('a write that stores only some of its bytes is continued', async (t) => {
  await using folder = await temporaryFolder();
  await using any = await open(import.meta.filename);
  const prototype: FileHandle = Object.getPrototypeOf(any);
  t.mock.method(prototype, 'writev', function (this: FileHandle, [first]: [Buffer], position: number) {
    return this.write(first, 0, 2, position);
  });
  const sink = new FileSink(folder.path('body'));
  await sink.write(Buffer.from('one '), Buffer.from('two '));
  await sink.write(Buffer.from('three'));
  await sink.finish();
  assert.equal(await readFile(folder.path('body'), 'utf8'), 'one two three');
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
