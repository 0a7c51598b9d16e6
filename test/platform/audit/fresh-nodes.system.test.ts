/** The states of rows on nodes that share a journal, without a server. */
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { followJournal } from '../../../src/audit-tree/check-rows.ts';
import { createEncoder } from '../../../src/platform/audit/event.ts';
import { FreshRows } from '../../../src/platform/audit/fresh-rows/fresh-rows.ts';
import { ignoreConflict } from '../../../src/platform/database/conflict.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { defineTable, untypedTable } from '../../../src/platform/database/table.ts';
import { waitFor } from '../../support/polling.ts';
import { startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import { authenticator, emptyDatabase, home } from './postgres.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
after(() => postgres.destroy());

/** Returns a store with one deciding table, and how to start a node on it. */
async function inThisProcess(t: TestContext) {
  const { store, clock, open, closing } = await emptyDatabase(t, await postgres.createDatabase());
  const table = defineTable<object>({ ...untypedTable('policy'), isDeciding: true });
  const log = { info() {}, warn() {}, error() {} };
  const parts = { clock, home, log, encodeEvent: createEncoder('n') };
  const start = async () => {
    const journal = closing.adopt(await open(), (opened) => opened.close());
    const fresh = new FreshRows({ ...parts, journal, store: journal.journalCommits(store) }, [table]);
    await fresh.open(authenticator);
    fresh.mode = 'serving';
    return { journal, fresh, rows: await openRows(fresh.store, authenticator, { cacheRows: 1 }) };
  };
  return { closing, table, start };
}

test('a node that cannot read the journal stops using its cached rows', async (t) => {
  const { closing, table, start } = await inThisProcess(t);
  const { journal, fresh, rows } = await start();
  await rows.commit(table.insert('cached', {}));
  await fresh.log.catchUp();
  const failing = t.mock.method(journal, 'catchUp', () => Promise.reject(new Error('withheld')));
  closing.defer(followJournal(fresh, rows, () => undefined, 10));
  assert(rows.peek(table, 'cached'));
  await waitFor('the row to leave the cache', () => !rows.peek(table, 'cached'));
  await assert.rejects(rows.get(table, 'cached'), /withheld/);
  failing.mock.restore();
  assert(await rows.get(table, 'cached'));
});

test('nodes that commit and store snapshots at once agree on the states', async (t) => {
  const { table, start } = await inThisProcess(t);
  const a = await start();
  const b = await start();
  await Promise.all(
    [a, b, a, b].map(async ({ fresh, rows }, writer) => {
      for (let i = 0; i < 15; i++) {
        await rows.commit(table.insert(`${writer}/${i}`, {}));
        if (writer < 2 && i % 3 === 0) await fresh.log.save().catch(ignoreConflict);
      }
    }),
  );
  await b.fresh.log.catchUp();
  for (const { fresh } of [b, await start()]) assert.deepEqual(await fresh.compare(), []);
});
