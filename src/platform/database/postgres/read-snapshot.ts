/**
 * A read snapshot (a consistent view) of the PostgreSQL database, implemented as a REPEATABLE READ
 * transaction (PostgreSQL manual, section 13.2.2).
 */
import { checkPosition, checkTable } from '../check.ts';
import type { LedgerEntry, ReadSnapshot, Row } from '../contract.ts';
import { allEntriesSql, talliesSql } from '../ledger-sql.ts';
import type { StoredTally } from '../tally-contract.ts';
import type { Queryable, Transaction } from './database.ts';

const PAGE_ROWS = 200;

const KEEP_ALIVE =
  'SET LOCAL tcp_keepalives_idle = 30; SET LOCAL tcp_keepalives_interval = 10; SET LOCAL tcp_keepalives_count = 6';
const ROWS = 'SELECT tbl AS "table", id, version::float8, content, mac FROM lockholm.stored_row';
const ALL = `${ROWS} ORDER BY tbl, id`;
const OF_TABLE = `${ROWS} WHERE tbl = $1 ORDER BY id`;
const CHANGED = `
  SELECT tbl AS "table", id, coalesce(version, 0)::float8 AS version, coalesce(content, '') AS content, coalesce(mac, '') AS mac
  FROM (SELECT DISTINCT tbl, id FROM lockholm.change WHERE position > $1) changed
  LEFT JOIN lockholm.stored_row USING (tbl, id)`;

/** A read snapshot whose `query` can read other SQL tables in the same transaction. */
export interface PostgresReadSnapshot extends ReadSnapshot, Queryable {}

/**
 * Turns a transaction into a read snapshot. `head` is the row that records the latest commit, and MUST have
 * been read in that transaction.
 */
export async function openReadSnapshot(
  { query, rollback }: Transaction,
  head: { readonly position: string; readonly pruned: string; readonly schema: number },
): Promise<PostgresReadSnapshot> {
  // Enable TCP keep-alives. The snapshot keeps PostgreSQL from removing dead rows, so it must end soon after
  // a node's machine has vanished.
  await query(KEEP_ALIVE);
  const cursors = new Set<string>();
  async function nextPage(cursor: string, sql: string, ...values: string[]): Promise<readonly Row[]> {
    if (!cursors.has(cursor)) {
      cursors.add(cursor);
      await query(`DECLARE ${cursor} NO SCROLL CURSOR FOR ${sql}`, values);
    }
    return query<Row>(`FETCH ${PAGE_ROWS} FROM ${cursor}`);
  }
  return {
    position: head.position,
    feedStart: head.pruned,
    schema: head.schema,
    async next(since) {
      if (since === undefined) return nextPage('rows_all', ALL);
      checkPosition(since);
      return nextPage(`rows_${since}`, CHANGED, since);
    },
    async nextOf(table) {
      checkTable(table);
      return nextPage(`"table_${table}"`, OF_TABLE, table);
    },
    ledger: () => query<LedgerEntry>(allEntriesSql('lockholm.ledger')),
    tallies: () => query<StoredTally>(talliesSql('lockholm.tally')),
    query,
    close: rollback,
  };
}
