/** Reads the SQLite database from outside its server, as CLI commands do, without writing any file. */

import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { pathToFileURL } from 'node:url';
import { decodeRow } from '../row-content.ts';
import type { Rows } from '../rows-contract.ts';
import { DATABASE_WAIT_MS } from '../store-errors.ts';
import { Reads } from './reads.ts';

/** Reads rows without checking their MACs, so they may be used for advice only. */
type UnverifiedRows = Pick<Rows, 'get' | 'scan'> & Disposable;

/**
 * Opens a database for reading rows. Set `isLive` if a server may be using the database, or may have crashed.
 */
export function openUnverifiedRows(path: string, isLive = false): UnverifiedRows {
  const db = openReadOnly(path, isLive);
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
  using db = openReadOnly(path, true);
  const reads = new Reads(db);
  return reads.batches(reads.batchIds()).batches;
}

/**
 * Opens the database without creating or changing any file. If there is no write-ahead log (WAL), it opens
 * the file as `immutable`, because SQLite would otherwise create a WAL (sqlite.org/uri.html). If there is a
 * WAL, `readonly_shm` keeps SQLite from rebuilding the WAL's index on the disk.
 */
export function openReadOnly(path: string, isLive: boolean): DatabaseSync {
  const location = pathToFileURL(path);
  if (!isLive || !existsSync(`${path}-wal`)) location.searchParams.set('immutable', '1');
  else if (existsSync(`${path}-shm`)) location.searchParams.set('readonly_shm', '1');
  return new DatabaseSync(location, { readOnly: true, timeout: DATABASE_WAIT_MS });
}
