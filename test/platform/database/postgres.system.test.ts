import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { after, test } from 'node:test';
import { SharedBacklog } from '../../../src/backup/nodes/shared-backlog.ts';
import { freeSpace } from '../../../src/base/files/disk-space.ts';
import { noAmounts } from '../../../src/platform/database/charges.ts';
import { parsePostgresUrl } from '../../../src/platform/database/postgres/address.ts';
import { Database, prepare } from '../../../src/platform/database/postgres/database.ts';
import { resetChangeFeed } from '../../../src/platform/database/postgres/loader.ts';
import { DatabaseSpace } from '../../../src/platform/database/postgres/space.ts';
import { openPostgresStore } from '../../../src/platform/database/postgres/store.ts';
import { backlogSuite } from '../../backup/backlog-suite.ts';
import { sql, startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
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
backlogSuite('backup of PostgreSQL', open, (store) => new SharedBacklog(store));

test('a role that may run programs measures the disk of the database', async (t) => {
  const { destroy } = await open();
  const database = new Database(parsePostgresUrl(url));
  t.after(() => database.close().then(destroy));
  using space = new DatabaseSpace(database, () => 0);
  await space.measure();
  const { bytes, total } = space.free;
  assert.ok(bytes > 0 && bytes < total && total < freeSpace(tmpdir()).total, `${bytes} of ${total}`);
});

test('the reads of one turn share statements, and each gets its own row', async (t) => {
  const { store, destroy } = await open();
  t.after(destroy);
  const ids = Array.from({ length: 100 }, (_, i) => `{"${i}",NULL}\\`);
  const rows = ids.map((id, i) =>
    i % 3 === 0 ? undefined : { table: 'setting', id, version: 1, content: Buffer.of(i), mac: Buffer.of(1) },
  );
  await store.commit({ put: rows.filter((row) => row !== undefined) });
  const query = t.mock.method(Database.prototype, 'query');
  assert.deepEqual(await Promise.all(ids.map((id) => store.get('setting', id))), rows);
  assert.equal(query.mock.callCount(), 2);
});

test('a roll forward resets the counts of objects only if a recount will follow', async (t) => {
  const { store, destroy } = await open();
  const database = new Database(parsePostgresUrl(url));
  t.after(() => database.close().then(destroy));
  await store.commit({
    entries: [{ ...noAmounts(), account: '', bucket: 'a', table: 'object', rowCount: 1 }],
  });
  for (const [emptied, count] of [
    ['node', 1],
    ['ledger-count', 0],
  ] as const) {
    await resetChangeFeed(database, [emptied], '100');
    assert.deepEqual(await database.query('SELECT row_count::int AS count FROM lockholm.ledger'), [
      { count },
    ]);
  }
});

const statement = prepare('SELECT 1 AS "lockholm.one"');
for (const [what, before] of [
  ['has lost', [statement, 'DEALLOCATE ALL']],
  ['has from another client', [`PREPARE "${statement.name}" AS ${statement.text}`]],
] as const)
  test(`a prepared statement that the connection ${what}, as behind a pooler, is sent as text`, async (t) => {
    const database = new Database(parsePostgresUrl(url));
    t.after(() => database.close());
    for (const each of before) await database.query(each);
    assert.deepEqual(await database.query(statement), [{ 'lockholm.one': 1 }]);
    assert.deepEqual(await database.query('SELECT name FROM pg_prepared_statements'), []);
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
