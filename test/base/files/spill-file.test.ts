import assert from 'node:assert/strict';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { PARTITIONS, SpillFile } from '../../../src/base/files/spill-file.ts';

const LINES = 150_000;

async function countLines(folder: string): Promise<number> {
  await using file = new SpillFile(folder);
  for (let i = 0; i < LINES; i++) {
    file.add(`schlüssel ${i}`);
    const flushing = file.flushIfFull();
    if (flushing === undefined) continue;
    file.add(`during the flush at ${i}`);
    await flushing;
  }
  assert.throws(() => file.add('two\nlines'), RangeError);
  let found = 0;
  for (let partition = 0; partition < PARTITIONS; partition++) found += (await file.read(partition)).size;
  assert.equal(found, file.size);
  return found;
}

test('every line is read back, and the file has no name', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'lockholm-spill-'));
  t.after(() => rm(folder, { recursive: true }));
  assert.equal(await countLines(folder), LINES + 2);
  assert.deepEqual(await readdir(folder), []);
});

test('the lines stay in memory if the file cannot be written', async () => {
  assert.equal(await countLines(join(tmpdir(), 'lockholm-no-such-folder')), LINES + 2);
});
