import assert from 'node:assert/strict';
import { test } from 'node:test';
import { prefixEnd } from '../../../src/platform/database/prefix.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { scanAll, scanPages } from '../../../src/platform/database/scan-all.ts';
import { joinChanges, untypedTable } from '../../../src/platform/database/table.ts';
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

test('the end of a prefix skips the surrogates, and carries over from the last code point', () => {
  const prefixes = ['a', 'a\ud7ff', 'a\u{10ffff}', '\u{10ffff}', ''];
  assert.deepEqual(prefixes.map(prefixEnd), ['b', 'a\ue000', 'b', undefined, undefined]);
});

test('a page that is not full is the last one to be read', async () => {
  const pages = [[{ id: 'a' }, { id: 'b' }], [{ id: 'c' }]];
  const scan = async () => pages.shift() ?? assert.fail('a read after the last page');
  assert.equal((await Array.fromAsync(scanPages(scan, 2))).length, 3);
});
