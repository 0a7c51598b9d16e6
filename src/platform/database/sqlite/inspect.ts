/** Inspects a database that no server is using, such as a backup, without writing any file. */

import { existsSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { pathToFileURL } from 'node:url';
import { DATABASE_WAIT_MS, type Row, StoreError } from '../contract.ts';
import { decodeRow } from '../row-content.ts';
import type { Rows } from '../rows-contract.ts';
import { diagnose } from './failures.ts';
import { checkSchema, schemaOf } from './migrate.ts';
import { Reads } from './reads.ts';

export interface StoreFacts {
  readonly schema: number;
  /** The position of the last commit. */
  readonly position: string;
  /** The row that holds the sealed domain state. */
  readonly domain: Row | undefined;
}

/**
 * Returns a summary of the store. With `thorough`, it also checks the whole file
 * (sqlite.org/pragma.html#pragma_integrity_check). Throws StoreError `corrupt` or `newer-schema`.
 */
export function inspectStore(path: string, thorough: boolean): StoreFacts {
  try {
    const db = openImmutable(path);
    try {
      checkSchema(db, path);
      if (thorough) checkIntegrity(db, path);
      const reads = new Reads(db);
      return {
        schema: schemaOf(db),
        position: reads.meta('position'),
        domain: reads.get('domain', 'state'),
      };
    } finally {
      db.close();
    }
  } catch (error) {
    throw diagnose(error, path).error;
  }
}

/** Reads rows without checking their MACs, so they may be used for advice only. */
export type UnverifiedRows = Pick<Rows, 'get' | 'scan'> & Disposable;

/** Opens a store that `inspectStore` has accepted. With `isLive`, a server may be using it, or was killed. */
export function openUnverifiedRows(path: string, isLive = false): UnverifiedRows {
  const hasLog = isLive && existsSync(`${path}-wal`);
  const db = hasLog
    ? new DatabaseSync(path, { readOnly: true, timeout: DATABASE_WAIT_MS })
    : openImmutable(path);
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

/** No process writes to the file, so SQLite needs neither locks nor a log beside it (sqlite.org/uri.html). */
function openImmutable(path: string): DatabaseSync {
  const location = pathToFileURL(path);
  location.searchParams.set('immutable', '1');
  return new DatabaseSync(location, { readOnly: true });
}

function checkIntegrity(db: DatabaseSync, path: string): void {
  const problem = Object.values(db.prepare('PRAGMA integrity_check(1)').get() ?? {})[0];
  if (problem !== 'ok') throw new StoreError('corrupt', `${path} is damaged: ${problem}`);
}
