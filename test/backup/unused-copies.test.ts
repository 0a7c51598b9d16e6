import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { test } from 'node:test';
import { unusedCopies } from '../../src/backup/repository/unused-copies.ts';

async function* names(from: number, to: number, times = 1): AsyncGenerator<string> {
  for (let i = 0; i < (to - from) * times; i++) yield `files/00/objects+${from + (i % (to - from))}`;
}

test('the unused copies are found although the used names are subtracted in several rounds', async () => {
  const unused = await Array.fromAsync(unusedCopies(names(0, 1000), names(2, 40_000, 3), tmpdir()));
  assert.deepEqual(unused.sort(), await Array.fromAsync(names(0, 2)));
});
