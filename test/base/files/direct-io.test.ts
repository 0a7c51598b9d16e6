/** direct-io.system.test.ts repeats these tests on other file systems, by setting TMPDIR. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { constants, mkdtempDisposableSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { AlignedBuffers, DirectIo } from '../../../src/base/files/direct-io.ts';
import { injectFileFaults } from '../../support/file-faults.ts';

const SIZE = 512 * 1024;
const buffers = new AlignedBuffers(SIZE, 1);
const newFolder = () => mkdtempDisposableSync(join(tmpdir(), 'lockholm-direct-'));

async function roundTrip(size: number): Promise<void> {
  using folder = newFolder();
  using buffer = buffers.borrow();
  const [path, content] = [join(folder.path, 'file'), randomBytes(size)];
  {
    await using file = await open(path, 'wx');
    await using direct = new DirectIo(file);
    for (let at = 0; at < size; at += SIZE)
      await direct.write(buffer.bytes.subarray(0, content.copy(buffer.bytes, 0, at)), at);
  }
  await using file = await open(path);
  await using direct = new DirectIo(file);
  for (let at = 0; at <= size; at += SIZE)
    assert.ok((await direct.read(buffer.bytes, at)).equals(content.subarray(at, at + SIZE)));
  assert.ok(readFileSync(path).equals(content));
}

test('a file has exactly its bytes, wherever it ends', async () => {
  for (const size of [2 * SIZE, 2 * SIZE - 1, SIZE + 1, SIZE - 4096, SIZE - 4095, 1, 0])
    await roundTrip(size);
});

test('the kernel accepts the alignment of the buffers', async (t) => {
  using folder = newFolder();
  using buffer = buffers.borrow();
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_DIRECT;
  await using file = await open(join(folder.path, 'file'), flags).catch(() => undefined);
  if (file === undefined) return t.skip('the temporary folder has no direct I/O');
  assert.equal((await file.write(buffer.bytes, 0, SIZE, 0)).bytesWritten, SIZE);
});

for (const [refused, code, expected] of [
  ['nothing', '', 'open write write open read read'],
  ['open', 'EINVAL', 'open open'],
  ['write', 'EINVAL', 'open write open read read'],
  ['read', 'ENOTSUP', 'open write write open read'],
] as const)
  test(`if the file system refuses ${refused}, the direct calls are: ${expected}`, async (t) => {
    const calls: string[] = [];
    injectFileFaults(t, ({ name, isDirect }) => {
      if (isDirect) calls.push(name);
      return isDirect && name === refused ? code : undefined;
    });
    await roundTrip(2 * SIZE + 5);
    assert.equal(calls.join(' '), expected);
  });

test('a short direct transfer is continued', async (t) => {
  injectFileFaults(t, ({ isDirect }) => (isDirect ? 512 : undefined));
  await roundTrip(2 * SIZE + 5);
});

test('a write does not reach another file that has taken the name', async () => {
  using folder = newFolder();
  using buffer = buffers.borrow();
  const path = join(folder.path, 'file');
  await using file = await open(path, 'wx');
  await using direct = new DirectIo(file);
  renameSync(path, `${path}.moved`);
  writeFileSync(path, 'other');
  await direct.write(buffer.bytes, 0);
  assert.equal(readFileSync(path, 'utf8'), 'other');
});

test('a buffer is never lent twice at once, and surplus buffers are freed', () => {
  const pool = new AlignedBuffers(SIZE, 2);
  const first = pool.borrow();
  first[Symbol.dispose]();
  first[Symbol.dispose]();
  const loans = [pool.borrow(), pool.borrow(), pool.borrow()];
  assert.equal(new Set([first, ...loans].map(({ bytes }) => bytes.buffer)).size, 3);
  for (const loan of loans) loan[Symbol.dispose]();
  assert.deepEqual(
    loans.map(({ bytes }) => bytes.buffer.byteLength),
    [SIZE, SIZE, 0],
  );
});
