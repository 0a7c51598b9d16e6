import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { parsePostgresUrl } from '../../src/platform/database/postgres/address.ts';
import { Database } from '../../src/platform/database/postgres/database.ts';
import { DatabaseSpace } from '../../src/platform/database/postgres/space.ts';
import { openPostgresStore } from '../../src/platform/database/postgres/store.ts';
import { freeSpace } from '../../src/platform/files/disk-space.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { conditionsSuite } from './conditions-suite.ts';
import type { OpenStore } from './fixtures.ts';
import { ledgerSuite } from './ledger-suite.ts';
import { storeSuite } from './suite.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
after(() => postgres.destroy());
const url = await postgres.createDatabase();

storeSuite('store on PostgreSQL', open);
conditionsSuite('store on PostgreSQL', open);
ledgerSuite('store on PostgreSQL', open);

test('a role that may run programs measures the disk of the database', async (t) => {
  const { destroy } = await open();
  const database = new Database(parsePostgresUrl(url));
  t.after(() => database.close().then(destroy));
  using space = new DatabaseSpace(database, () => 0);
  await space.measure();
  const { bytes, total } = space.free;
  assert.ok(bytes > 0 && bytes < total && total < freeSpace(tmpdir()).total, `${bytes} of ${total}`);
});

async function open(): Promise<OpenStore> {
  let store = await openPostgresStore(parsePostgresUrl(url));
  return {
    store,
    async reopen() {
      await store.close();
      store = await openPostgresStore(parsePostgresUrl(url));
      return store;
    },
    async destroy() {
      await store.close();
      await sql(url, 'DROP SCHEMA lockholm CASCADE');
    },
  };
}
