/** Reads the SQLite database from outside its server, as CLI commands do, without writing any file. */

import type { Row, TableName } from '../contract.ts';
import { decodeRow } from '../row-content.ts';
import type { Rows } from '../rows-contract.ts';
import { openKnown } from './known-schema.ts';
import { Reads } from './reads.ts';

/** Reads rows without checking their MACs, so they may be used for advice only. */
type UnverifiedRows = Pick<Rows, 'get' | 'scan'> & Disposable;

/**
 * Opens a database for reading rows. Set `isLive` if a server may be using the database, or may have crashed.
 */
export function openUnverifiedRows(path: string, isLive = false): UnverifiedRows {
  const db = openKnown(path, isLive);
  const reads = new Reads(db);
  return {
    async get(table, id) {
      const row = reads.get(table.name, id);
      return row && decodeRow(row);
    },
    scan: async (table, prefix, options) =>
      reads.scan(table.name, prefix, options).map((row) => decodeRow(row)),
    [Symbol.dispose]: () => db.close(),
  };
}

/**
 * Returns the batches of audit events that were stored with commits, and have not been moved into the audit
 * log yet. A server may be using the database.
 */
export function readUnverifiedBatches(path: string) {
  using db = openKnown(path, true);
  const reads = new Reads(db);
  return reads.batches(reads.batchIds()).batches;
}

/** Returns a table's rows as they are stored, without checking their MACs. A server may be using them. */
export function readUnverifiedTable(path: string, table: TableName): readonly Row[] {
  using db = openKnown(path, true);
  const select = db.prepare('SELECT tbl AS "table", id, version, content, mac FROM row WHERE tbl = ?');
  return select.all(table) as unknown as readonly Row[];
}
