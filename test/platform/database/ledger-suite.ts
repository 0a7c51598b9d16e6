/** Tests of the ledger, which every store must pass beside those of suite.ts. */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { toAccountOfId } from '../../../src/platform/database/charges.ts';
import {
  countIfNew,
  countTable,
  type RecountParts,
  recount,
} from '../../../src/platform/database/recount.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import type { ApiProcessRows, Rows } from '../../../src/platform/database/rows-contract.ts';
import { defineTable, joinChanges, untypedTable } from '../../../src/platform/database/table.ts';
import { COMPLETE } from '../../../src/platform/database/tally-contract.ts';
import { isCode, type OpenStore } from './fixtures.ts';
import { HmacAuthenticator } from './hmac-authenticator.ts';

const A = '111122223333';
const B = '444455556666';
const notes = defineTable<object>({ ...untypedTable('note'), charges: toAccountOfId });
const buckets = defineTable<{ readonly account: string }>({
  ...untypedTable('bucket'),
  charges: {
    of: ({ id, value: { account } }) => ({ account, bucket: id }),
    tallies: ({ id }) => [{ bucket: id, name: COMPLETE, peak: 0 }],
  },
});
const objects = defineTable<{ readonly size: number }>({
  ...untypedTable('object'),
  charges: {
    of: ({ id, value }) => ({ bucket: id.slice(0, 1), contentBytes: value.size }),
    tallies: ({ id, value: { size } }) => [
      { bucket: id.slice(0, 1), name: size % 2 ? 'odd' : 'even', peak: size },
    ],
  },
});

export function ledgerSuite(name: string, open: () => Promise<OpenStore>): void {
  describe(`${name}: the ledger`, () => {
    let opened: OpenStore;
    let rows: ApiProcessRows;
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

    const tallies = async (bucket: string) =>
      (await rows.tallies(bucket))?.map(({ name, count, peak }) => `${name} ${count} ${peak}`).sort();
    const put = (id: string, size: number) => rows.commit(objects.insert(id, { size }));
    const remove = async (id: string) => rows.commit(objects.delete(await read(objects, id)));

    it('tallies rows exactly, and keeps a peak until its count is zero', async () => {
      await rows.commit(buckets.insert('c', { account: A }));
      assert.deepEqual(await tallies('c'), []);
      await Promise.all([1, 2, 7].map((size) => put(`c/${size}`, size)));
      await assert.rejects(put('c/1', 9), isCode('conflict'));
      await remove('c/7');
      await rows.commit(objects.update(await read(objects, 'c/2'), { size: 4 }));
      assert.deepEqual(await tallies('c'), ['even 1 4', 'odd 1 7']);
      await remove('c/1');
      await put('c/3', 3);
      assert.deepEqual(await tallies('c'), ['even 1 4', 'odd 1 3']);
      assert.deepEqual(await recount(parts), []);
      for (const id of ['c/2', 'c/3']) await remove(id);
      await rows.commit(buckets.delete(await read(buckets, 'c')));
      assert.deepEqual(await opened.store.tallies('c'), []);
    });

    it('knows no tallies of an older bucket until a recount, which loses no peak of a concurrent commit', async () => {
      await rows.commit(untypedTable('bucket').insert('d', { account: A }));
      await rows.commit(untypedTable('object').insert('d/old', { size: 1 }));
      assert.equal(await tallies('d'), undefined);
      let rivals = [() => put('d/new', 9).then(() => remove('d/old'))];
      const commit: Rows['commit'] = async (change) => {
        for (const rival of rivals) await rival();
        rivals = [];
        await rows.commit(change);
      };
      await recount({ ...parts, rows: { commit, findDamaged: rows.findDamaged } });
      assert.deepEqual(await tallies('d'), ['odd 1 9']);
    });

    it('counts again if the database is rolled forward during its first count', async () => {
      const forgetLastCount = async () => {
        const last = await rows.get(countTable, 'last');
        if (last !== undefined) await rows.commit(countTable.delete(last));
      };
      await forgetLastCount();
      await rows.commit(untypedTable('bucket').insert('e', { account: A }));
      let rollForwards = [
        () => rows.commit(untypedTable('object').insert('e/restored', { size: 1 })).then(forgetLastCount),
      ];
      const commit: Rows['commit'] = async (change) => {
        if (change.tallies !== undefined) {
          for (const rollForward of rollForwards) await rollForward();
          rollForwards = [];
        }
        await rows.commit(change);
      };
      await countIfNew({ ...parts, rows: { commit, findDamaged: rows.findDamaged } });
      assert.deepEqual(await tallies('e'), ['odd 1 1']);
    });

    it('knows no tallies of a bucket if one is damaged, until a recount', async () => {
      for (const [name, count] of [
        ['odd', -1],
        ['odd', 1],
        ['even', 1],
        [COMPLETE, -1],
        ['checksum', 1],
      ] as const) {
        await opened.store.commit({ tallies: [{ bucket: 'd', name, count, peak: 0 }] });
        assert.equal(await tallies('d'), undefined, name);
        assert.notEqual(await tallies('a'), undefined);
        await recount(parts);
        assert.deepEqual(await tallies('d'), ['odd 1 9']);
      }
    });
  });
}
