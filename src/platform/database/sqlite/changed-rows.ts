/**
 * Reads the rows that have changed since a given commit, for an incremental backup. The *change feed* is the
 * table that lists each commit's rows, with version 0 for a deletion. A commit's number is its *position*.
 *
 * A row counts as deleted only if the feed says so. A damaged index can hide a row that was just written, and
 * the backup would otherwise record a deletion. Such rows are searched for in the table itself.
 */

import type { DatabaseSync } from 'node:sqlite';
import type { Row } from '../contract.ts';
import { diagnose } from './failures.ts';
import { Reads } from './reads.ts';

/**
 * Selects each changed row's last version. SQLite takes `version` from the entry that has the maximum
 * (sqlite.org/lang_select.html#bareagg). That is an entry of the row's last commit. If that commit lists an
 * existing row both with its real version and with 0 (which only evicts it from caches), the real version
 * wins.
 */
const LAST_CHANGES = `
  SELECT tbl AS "table", id, CAST(version AS REAL) AS version, max(position + 0.5 * (version > 0))
  FROM change WHERE position > ? GROUP BY tbl, id`;
/**
 * Searches for rows without using the index. New rows have the highest rowids, so this scan usually ends
 * early.
 */
const WITHOUT_INDEX = `
  SELECT tbl AS "table", id, CAST(version AS REAL) AS version, content, mac FROM row NOT INDEXED
  WHERE tbl || ' ' || id IN (SELECT value FROM json_each(?)) ORDER BY rowid DESC`;

const EMPTY = { content: new Uint8Array(), mac: new Uint8Array() };

/**
 * Yields the changed rows. A deleted row has version 0, and an unreadable row has no content and no MAC. `db`
 * MUST be in a transaction.
 */
export function* readChangedRows(db: DatabaseSync, since: string): Generator<Row> {
  const reads = new Reads(db);
  const hidden = new Map<string, Row>();
  for (const change of db.prepare(LAST_CHANGES).iterate(BigInt(since))) {
    const { table, id, version } = change as Pick<Row, 'table' | 'id' | 'version'>;
    const found = unlessCorrupt(() => reads.get(table, id));
    const row = found ?? { table, id, version, ...EMPTY };
    if (found !== undefined || version === 0) yield row;
    else hidden.set(`${table} ${id}`, row);
  }
  if (hidden.size === 0) return;
  const scan: Iterator<unknown> = db.prepare(WITHOUT_INDEX).iterate(JSON.stringify([...hidden.keys()]));
  while (hidden.size > 0) {
    const row = unlessCorrupt(() => scan.next().value as Row | null);
    if (!row) break;
    if (hidden.delete(`${row.table} ${row.id}`)) yield row;
  }
  yield* hidden.values();
}

/**
 * Returns undefined if `read` hits corruption, because one damaged page must not keep all other changes out
 * of the backup.
 */
function unlessCorrupt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (diagnose(error, '').error.code !== 'corrupt') throw error;
    return undefined;
  }
}
