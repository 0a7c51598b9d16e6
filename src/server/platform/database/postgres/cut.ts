/** A view of one instant: a REPEATABLE READ transaction (PostgreSQL manual, section 13.2.2). */
import { checkPosition } from '../check.ts';
import type { LedgerEntry, Row, StoreCut } from '../contract.ts';
import { allEntriesSql, talliesSql } from '../ledger-sql.ts';
import type { StoredTally } from '../tally-contract.ts';
import type { Queryable, Transaction } from './database.ts';

const PAGE_ROWS = 200;

const KEEP_ALIVE =
  'SET LOCAL tcp_keepalives_idle = 30; SET LOCAL tcp_keepalives_interval = 10; SET LOCAL tcp_keepalives_count = 6';
const ALL =
  'SELECT tbl AS "table", id, version::float8, content, mac FROM lockholm.stored_row ORDER BY tbl, id';
const CHANGED = `
  SELECT tbl AS "table", id, coalesce(version, 0)::float8 AS version, coalesce(content, '') AS content, coalesce(mac, '') AS mac
  FROM (SELECT DISTINCT tbl, id FROM lockholm.change WHERE position > $1) changed
  LEFT JOIN lockholm.stored_row USING (tbl, id)`;

/** `query` reads other tables at the same instant. */
export interface PostgresCut extends StoreCut, Queryable {}

/** `head` MUST have been read in the transaction. */
export async function openCut(
  { query, rollback }: Transaction,
  head: { readonly position: string; readonly pruned: string; readonly schema: number },
): Promise<PostgresCut> {
  // The snapshot keeps PostgreSQL from removing dead rows, so it must end soon after a node's machine has
  // vanished.
  await query(KEEP_ALIVE);
  const cursors = new Set<string>();
  return {
    position: head.position,
    feedStart: head.pruned,
    schema: head.schema,
    async next(since) {
      if (since !== undefined) checkPosition(since);
      const cursor = `rows_${since ?? 'all'}`;
      if (!cursors.has(cursor)) {
        cursors.add(cursor);
        const [sql, values] = since === undefined ? [ALL, []] : [CHANGED, [since]];
        await query(`DECLARE ${cursor} NO SCROLL CURSOR FOR ${sql}`, values);
      }
      return query<Row>(`FETCH ${PAGE_ROWS} FROM ${cursor}`);
    },
    ledger: () => query<LedgerEntry>(allEntriesSql('lockholm.ledger')),
    tallies: () => query<StoredTally>(talliesSql('lockholm.tally')),
    query,
    close: rollback,
  };
}
