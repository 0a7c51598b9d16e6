/** Journals on one database, as several nodes have them. */

import type { TestContext } from 'node:test';
import type { ServerJournal } from '../../../src/platform/audit/contract.ts';
import { createEncoder } from '../../../src/platform/audit/event.ts';
import { BlockJournal } from '../../../src/platform/audit/journal/journal.ts';
import { PostgresJournalStore } from '../../../src/platform/audit/journal/postgres-store.ts';
import { parsePostgresUrl } from '../../../src/platform/database/postgres/address.ts';
import type { Database, Queryable } from '../../../src/platform/database/postgres/database.ts';
import { openPostgresStore } from '../../../src/platform/database/postgres/store.ts';
import type { LogAuthenticator } from '../../../src/platform/database/rows-contract.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { ACCOUNT, event, NODE } from './sample.ts';

export const authenticator = new HmacAuthenticator('journal');
/** Once this row exists, no journal appends. */
export const FENCE = { table: 'setting', id: 'ended' };
export const home = { account: '000000000000', region: 'us-east-1' };

/** Creates the tables, and drops them after the test, once `closing` has run. */
export async function emptyDatabase(t: TestContext, url: string) {
  const store = await openPostgresStore(parsePostgresUrl(url));
  const closing = new AsyncDisposableStack();
  t.after(async () => {
    await closing.disposeAsync();
    await store.database.query('DROP SCHEMA lockholm CASCADE');
    await store.close();
  });
  const clock = { time: Date.UTC(2026, 10, 25), now: () => clock.time };
  const journalStore = (database: Queryable = store.database) =>
    new PostgresJournalStore({
      database: database as Database,
      gate: store.gate,
      readSnapshot: () => store.readSnapshot(),
    });
  const create = (node = NODE, database: Queryable = store.database) =>
    new BlockJournal({
      store: journalStore(database),
      clock,
      home,
      encodeEvent: createEncoder(node),
      fence: () => FENCE,
    });
  const open = async (database?: Queryable, keys: LogAuthenticator = authenticator) => {
    const journal = create(NODE, database);
    await journal.open(keys, NODE);
    return journal;
  };
  return { store, database: store.database, clock, closing, create, open, journalStore };
}

export const corrupt = { name: 'JournalError', code: 'corrupt' };
export const everything = {
  account: ACCOUNT,
  from: 0,
  to: 1e9,
  since: -Infinity,
  until: Infinity,
  newestFirst: true,
};

/** Appends one event, and gives it a block of its own. */
export async function number(journal: ServerJournal, next = event()) {
  await journal.append(next);
  await journal.catchUp();
  return next;
}
