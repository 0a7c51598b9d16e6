/** Tests of the ledger, which every store must pass beside those of suite.ts. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { toAccountOfId } from '../../../../src/server/platform/database/charges.ts';
import { countIfNew, type RecountParts, recount } from '../../../../src/server/platform/database/recount.ts';
import { openRows } from '../../../../src/server/platform/database/rows.ts';
import type { Rows } from '../../../../src/server/platform/database/rows-contract.ts';
import { defineTable, joinChanges, untypedTable } from '../../../../src/server/platform/database/table.ts';
import { isCode, type OpenStore } from './fixtures.ts';
import { HmacAuthenticator } from './hmac-authenticator.ts';

const A = '111122223333';
const B = '444455556666';
const notes = defineTable<object>({ ...untypedTable('note'), charges: toAccountOfId });
const buckets = defineTable<{ readonly account: string }>({
  ...untypedTable('bucket'),
  charges: { of: ({ id, value: { account } }) => ({ account, bucket: id }) },
});
const objects = defineTable<{ readonly size: number }>({
  ...untypedTable('object'),
  charges: { of: ({ id, value }) => ({ bucket: id.slice(0, 1), contentBytes: value.size }) },
});

export function ledgerSuite(name: string, open: () => Promise<OpenStore>): void {
  describe(`${name}: the ledger`, () => {
    let opened: OpenStore;
    let rows: Rows;
    let parts: RecountParts;
    before(async () => {
      opened = await open();
      rows = await openRows(opened.store, new HmacAuthenticator());
      parts = { store: opened.store, rows, tables: { allTables: [notes, buckets, objects] } };
    });
    after(() => opened.destroy());
    const usage = async (account?: string) =>
      (await opened.store.usage(account)).map((used) => [used.account, used.rowCount, used.contentBytes]);
    const read = async <T>(table: Parameters<typeof rows.get<T>>[0], id: string) =>
      (await rows.get(table, id)) ?? assert.fail(id);

    it('follows concurrent commits without a conflict, and ignores those that fail', async () => {
      await rows.commit(
        joinChanges(buckets.insert('a', { account: A }), buckets.insert('b', { account: B })),
      );
      await Promise.all([1, 2, 3, 4].map((size) => rows.commit(objects.insert(`a/${size}`, { size }))));
      await assert.rejects(rows.commit(objects.insert('a/1', { size: 100 })), isCode('conflict'));
      await rows.commit(objects.update(await read(objects, 'a/2'), { size: 20 }));
      await rows.commit(objects.delete(await read(objects, 'a/3')));
      assert.deepEqual(await usage(), [
        [A, 4, 25],
        [B, 1, 0],
      ]);
      assert.deepEqual(await usage(B), [[B, 1, 0]]);
      assert.deepEqual(await recount(parts), []);
    });

    it('keeps no entry for rows that are gone', async () => {
      await rows.commit(buckets.delete(await read(buckets, 'b')));
      assert.deepEqual(await usage(B), []);
    });

    it('is corrected once by concurrent recounts, while other commits continue', async () => {
      await rows.commit(untypedTable('note').insert(`${B}/uncharged`, { text: 'schlüssel 🔑' }));
      await countIfNew(parts);
      assert.deepEqual(await usage(B), []);
      const commits = [1, 2, 3].map((n) => rows.commit(notes.insert(`${B}/${n}`, {})));
      const [corrections] = await Promise.all([Promise.all([recount(parts), recount(parts)]), ...commits]);
      assert.equal(corrections.flat().length, 1);
      assert.deepEqual(await usage(B), [[B, 4, 0]]);
    });
  });
}
