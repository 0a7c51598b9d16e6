/** Tiles leave the rows, survive damage and travel in backups, on both stores. The leaves are synthetic. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { BUNDLE_BYTES, BUNDLE_LEAVES } from '../../src/audit-tree/tree/bundle.ts';
import {
  type BundleStore,
  bundlesInDatabase,
  bundlesInFolder,
} from '../../src/audit-tree/tree/bundle-store.ts';
import { readRecord } from '../../src/audit-tree/tree/stored-tree.ts';
import { Tiles } from '../../src/audit-tree/tree/tiles.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { TreeEdge } from '../../src/base/tlog/tiles.ts';
import { bundleTable, TREE_ROW, tileId, tileTable, treeTable } from '../../src/platform/audit/tree-rows.ts';
import type { Store } from '../../src/platform/database/contract.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { openSqliteStore } from '../../src/platform/database/sqlite/store.ts';
import { joinChanges, untypedTable } from '../../src/platform/database/table.ts';
import { openSeal, setUp } from '../backup/fixture.ts';
import { authenticator, emptyDatabase } from '../platform/audit/postgres.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { readVectors } from '../support/vectors.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
after(() => postgres.destroy());
const url = await postgres.createDatabase();

const vector = readVectors<{ bundle: { first: number; sha256: string } }>('log-tree').bundle;
const SIZE = 2 * BUNDLE_LEAVES + 300;
const all = Buffer.concat(Array.from({ length: SIZE }, (_, n) => hash('sha256', String(n), 'buffer')));
const edge = TreeEdge.blank(vector.first);
edge.append(all.subarray(vector.first * 32));
const record = {
  origin: 'origin',
  prefix: 'm',
  first: vector.first,
  size: SIZE,
  root: edge.root.toString('base64'),
  digested: SIZE,
  chains: {},
  earlier: [],
};

async function openTiles(database: Store, store: BundleStore) {
  const rows = await openRows(database, authenticator, { cacheRows: 1 });
  const journal = { first: 0, leaves: all };
  const logged: string[] = [];
  const note = (message: string) => void logged.push(message);
  async function* read(first: number, to: number) {
    if (first >= journal.first)
      yield { first, hashes: journal.leaves.subarray(first * 32, to * 32) } as never;
  }
  const tiles = new Tiles({ rows, store, leaves: { read }, log: { info: note, warn: note, error: note } });
  tiles.onDamage = (number, isRebuilt) => note(`bundle ${number} is ${isRebuilt ? 'rebuilt' : 'lost'}`);
  return {
    rows,
    tiles,
    journal,
    logged,
    /** Stores all tiles as rows, with some of an abandoned tree on each side. */
    async fill() {
      await rows.commit(treeTable.insert(TREE_ROW, record));
      for (const prefix of ['a', 'm', 'z']) {
        const stored = edge.changed.slice(0, prefix === 'm' ? undefined : 40);
        const inserts = stored.map(({ level, index, hashes }) =>
          tileTable.insert(tileId(prefix, level, index), { hashes: hashes.toString('base64') }),
        );
        await rows.commit(joinChanges(inserts));
      }
    },
    async shrink() {
      while (await tiles.shrinkRows((await readRecord(rows)) ?? assert.fail()));
    },
    bundles: async () => (await rows.scan(bundleTable, '', { limit: 9 })).map(({ value }) => value),
    async assertIntact() {
      const tree = await tiles.open(record);
      for (const index of [vector.first, BUNDLE_LEAVES - 1, BUNDLE_LEAVES, SIZE - 1])
        assert.deepEqual(await tree.leaf(index), hash('sha256', String(index), 'buffer'));
    },
  };
}

const stores = {
  async SQLite(t: TestContext) {
    const { store, source } = await setUp(t);
    return [store, bundlesInFolder(source.data)] as const;
  },
  async PostgreSQL(t: TestContext) {
    const { store, database } = await emptyDatabase(t, url);
    return [store, bundlesInDatabase(database)] as const;
  },
};

for (const [name, open] of Object.entries(stores))
  test(`on ${name}, tiles leave the rows, and a damaged bundle is rebuilt or named`, async (t) => {
    const [database, store] = await open(t);
    const { rows, tiles, journal, logged, fill, shrink, bundles, assertIntact } = await openTiles(
      database,
      store,
    );
    await fill();
    t.mock.method(rows, 'commit', () => Promise.reject(new Error('killed')), { times: 1 });
    await assert.rejects(shrink(), /killed/);
    await assertIntact();
    await shrink();
    assert.equal(await rows.count(tileTable, ''), 4);
    const [first, second = assert.fail()] = await bundles();
    assert.deepEqual(first, vector);
    await assertIntact();
    assert.deepEqual(logged, []);

    const intact = await store.read(vector.sha256, 0, BUNDLE_BYTES);
    const at = BUNDLE_BYTES - 9000;
    for (const damaged of [intact.subarray(0, 5000), Buffer.from(intact).fill(0, at, at + 4)]) {
      await store.write(vector.sha256, damaged);
      await assertIntact();
      assert.ok(intact.equals(await store.read(vector.sha256, 0, BUNDLE_BYTES)));
    }
    await store.write(second.sha256, Buffer.alloc(0));
    for (const turn of [0, 1]) await tiles.check((await readRecord(rows))?.value ?? assert.fail(), turn);
    assert.deepEqual(
      logged,
      [0, 0, 1].map((number) => `bundle ${number} is rebuilt`),
    );

    journal.first = SIZE - 1;
    await store.write(vector.sha256, Buffer.alloc(BUNDLE_BYTES));
    await assert.rejects(assertIntact(), new RegExp(`tile 0/1 is damaged or missing in .*${vector.sha256}`));
    // These bytes have the right checksums, but not the right hashes.
    await store.write(vector.sha256, await store.read(second.sha256, 0, BUNDLE_BYTES));
    await assert.rejects(assertIntact(), /does not match the tile above it/);
  });

test('a missing row of a tile or of a bundle is rebuilt, unless the journal differs from the tree', async (t) => {
  const site = await openTiles(...(await stores.SQLite(t)));
  const { rows, tiles, journal, fill, shrink, bundles } = site;
  await fill();
  await rows.commit(tileTable.delete((await rows.get(tileTable, tileId('m', 0, 7))) ?? assert.fail()));
  await shrink();
  assert.deepEqual((await bundles())[0], vector);
  const [row = assert.fail()] = await rows.scan(bundleTable, '', { limit: 1 });
  await rows.commit(bundleTable.delete(row));
  const check = async () => tiles.check((await readRecord(rows))?.value ?? assert.fail(), 0);
  journal.leaves = Buffer.alloc(all.length);
  await check();
  assert.deepEqual([site.logged.at(-1), (await bundles()).length], ['bundle 0 is lost', 1]);
  journal.leaves = all;
  await check();
  assert.deepEqual([site.logged.at(-1), (await bundles())[0]], ['bundle 0 is rebuilt', vector]);
  await site.assertIntact();
});

test('a backup has the bundles whose entries have expired, and restores them into both stores', async (t) => {
  const { store, source, open, change, file } = await setUp(t);
  const site = await openTiles(store, bundlesInFolder(source.data));
  const tableNamed = (name: string) => (name === bundleTable.name ? bundleTable : untypedTable(name));
  Object.assign(source, { tiles: site.tiles, tableNamed });
  const { save } = await open();
  await Promise.all([site.fill(), change()]);
  await save(true);
  await site.shrink();
  site.journal.first = SIZE - 1;
  await save(false);
  const options = { backup: file(''), openSeal, tables: [bundleTable] };

  const data = join(source.data, 'restored');
  assert.deepEqual((await restoreBackup({ ...options, data })).losses, []);
  const restored = await openSqliteStore(databasePath(data));
  const inFolder = await openTiles(restored, bundlesInFolder(data));
  await inFolder.assertIntact().finally(() => restored.close());

  const { store: shared, database } = await emptyDatabase(t, url);
  assert.deepEqual((await restoreBackup({ ...options, data: `${data}-node`, database })).losses, []);
  const inDatabase = await openTiles(shared, bundlesInDatabase(database));
  await inDatabase.assertIntact();
  assert.deepEqual([inFolder.logged, inDatabase.logged], [[], []]);
});
