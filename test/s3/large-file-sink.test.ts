import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { syncFolder } from '../../src/base/files/durable-file.ts';
import { LargeFileSink } from '../../src/s3/content/large-file-sink.ts';
import { failOnce, injectFileFaults } from '../support/file-faults.ts';
import { createVolatileFolder } from '../support/power-cut.ts';
import { temporaryFolder } from './object-file.ts';

const MIB = 2 ** 20;
const PIECE = 65_552;

async function store(sink: LargeFileSink, content: Buffer): Promise<void> {
  for (let at = 0; at < content.length; at += PIECE) await sink.write(content.subarray(at, at + PIECE));
  await sink.finish();
}

test('a large file survives a power cut as soon as it is finished, wherever it ends', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  for (const size of [2 * MIB, 2 * MIB - 1, MIB + 1, MIB + 4096]) {
    const content = randomBytes(size);
    await store(new LargeFileSink(join(folder, `${size}`)), content);
    await syncFolder(folder);
    assert.ok(readFileSync(join(cutPower(), `${size}`)).equals(content), `${size} bytes`);
  }
});

for (const [problem, name, isDirect, code, skipped] of [
  ['the disk is full at the first write', 'write', true, 'ENOSPC', 0],
  ['the last direct write fails', 'write', true, 'EIO', 16],
  ['the disk is full at the unaligned end', 'write', false, 'ENOSPC', 0],
  ['the background sync fails', 'datasync', false, 'EIO', 0],
  ['the final sync fails', 'datasync', false, 'EIO', 1],
] as const)
  test(`a large file is refused, closed and removed if ${problem}`, async (t) => {
    await using folder = await temporaryFolder();
    const opened = injectFileFaults(t, failOnce({ name, isDirect }, code, skipped));
    const sink = new LargeFileSink(folder.path('body'));
    await assert.rejects(store(sink, Buffer.alloc(17 * MIB + 5)), { code });
    await sink.abort();
    assert.equal(existsSync(folder.path('body')), false);
    assert.deepEqual(
      opened.map(({ fd }) => fd),
      [-1, -1],
    );
  });

test('uploads that are aborted during a write leave no file, and no bytes in the files of others', async () => {
  await using folder = await temporaryFolder();
  await Promise.all(
    Array.from({ length: 6 }, async (_, index) => {
      const aborted = new LargeFileSink(folder.path(`aborted-${index}`));
      await aborted.write(Buffer.alloc(2 * MIB - 1, 0xff));
      const content = Buffer.alloc(MIB + index * 300_001, index);
      await Promise.all([aborted.abort(), store(new LargeFileSink(folder.path(`${index}`)), content)]);
      assert.equal(existsSync(folder.path(`aborted-${index}`)), false);
      assert.ok(readFileSync(folder.path(`${index}`)).equals(content));
    }),
  );
});
