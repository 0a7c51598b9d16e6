/** The list of changed declarations is complete, whatever happens to the row that stores it. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DECLARATIONS_CHANGED, DeclarationEntries } from '../../src/platform/audit/declaration-entries.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import type { RowsChange, Stored } from '../../src/platform/database/rows-contract.ts';
import { facts, NODE } from './sample.ts';

const encode = createEncoder(NODE);
const entries = Array.from({ length: 6 }, (_, index) => {
  const change = { type: 'LockholmEvent', name: DECLARATIONS_CHANGED } as const;
  return { ...encode(facts({ time: index * 1000, ...(index % 2 === 0 && change) })), index };
});

/**
 * Returns the entries that a start lists: their times, and whether each is known. `first`: the oldest entry in the
 * journal.
 */
async function listed(first: number, size: number, stored?: object) {
  const row = stored && { id: '', version: 1, value: stored };
  let kept: unknown;
  const list = await DeclarationEntries.open({
    node: NODE,
    journal: {
      first,
      size,
      subscribe: () => () => undefined,
      async *read(index: number) {
        yield* entries.slice(Math.max(index, first), size);
      },
    },
    rows: {
      get: async <T>() => row as Stored<T> | undefined,
      commit: async ({ put }: RowsChange) => {
        kept = put?.[0]?.value;
      },
    },
  });
  await list.close();
  return { kept, seen: list.all.map(({ id, time }) => [time, id !== undefined]) };
}

test('a missing or outdated list is completed from the journal', async () => {
  const all = [0, 2000, 4000].map((time) => [time, true]);
  const whole = await listed(0, 6);
  assert.deepEqual(whole.seen, all);
  assert.deepEqual((await listed(0, 6, whole.kept as object)).seen, all);
  const older = await listed(0, 2);
  assert.deepEqual(older.seen, all.slice(0, 1));
  assert.deepEqual((await listed(0, 6, older.kept as object)).seen, all);
});

test('entries removed by retention come from the list; without the list, the gap is reported', async () => {
  const { kept } = await listed(0, 4);
  assert.deepEqual((await listed(4, 6, kept as object)).seen, [
    [0, true],
    [2000, true],
    [4000, true],
  ]);
  assert.deepEqual((await listed(3, 6)).seen, [
    [3000, false],
    [4000, true],
  ]);
});
