import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openRows } from '../../src/platform/database/rows.ts';
import { scanAll } from '../../src/platform/database/scan-all.ts';
import { joinChanges, untypedTable } from '../../src/platform/database/table.ts';
import { HmacAuthenticator } from './hmac-authenticator.ts';
import { temporaryStore } from './temporary.ts';

test('every row with a prefix is returned once and in order, across pages', async () => {
  const { store, destroy } = await temporaryStore();
  try {
    const rows = await openRows(store, new HmacAuthenticator());
    for (const [prefix, count] of [
      ['full/', 1000],
      ['more/', 1001],
      ['none', 0],
    ] as const) {
      const ids = Array.from({ length: count }, (_, i) => `${prefix}${String(i).padStart(4, '0')}`);
      const table = untypedTable('setting');
      await rows.commit(joinChanges(ids.map((id) => table.insert(id, {}))));
      const found = await Array.fromAsync(scanAll(rows, table, prefix), ({ id }) => id);
      assert.deepEqual(found, ids);
    }
  } finally {
    await destroy();
  }
});
