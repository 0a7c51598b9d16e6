/**
 * Read snapshots (consistent views) of the SQLite database. Each snapshot is a read transaction on its own
 * connection, which keeps seeing the state at its start (sqlite.org/wal.html, section 2.2).
 */

import { DatabaseSync } from 'node:sqlite';
import type { LedgerEntry, Row, TableName } from '../contract.ts';
import { StoreError } from '../contract.ts';
import { allEntriesSql, talliesSql } from '../ledger-sql.ts';
import type { StoredTally } from '../tally-contract.ts';
import { readChangedRows } from './changed-rows.ts';
import type { OpenedReadSnapshot } from './messages.ts';
import { schemaOf } from './migrate.ts';
import { Reads } from './reads.ts';

/** A page ends at this many rows or bytes, so that commits are not kept waiting. */
const PAGE_ROWS = 500;
const PAGE_BYTES = 1024 * 1024;

const ROWS = 'SELECT tbl AS "table", id, CAST(version AS REAL) AS version, content, mac FROM row';
const ALL = `${ROWS} ORDER BY tbl, id`;
const OF_TABLE = `${ROWS} WHERE tbl = ? ORDER BY id`;

interface OpenReadSnapshot {
  readonly db: DatabaseSync;
  readonly cursors: Map<string, Iterator<unknown>>;
  readonly closed: PromiseWithResolvers<void>;
}

/** The open read snapshots of the SQLite worker thread, by number. Their rows are read in pages. */
export class ReadSnapshots {
  readonly #path: string;
  readonly #open = new Map<number, OpenReadSnapshot>();

  constructor(path: string) {
    this.#path = path;
  }

  open(readSnapshot: number): OpenedReadSnapshot {
    const db = new DatabaseSync(this.#path, { readOnly: true });
    try {
      db.exec('PRAGMA temp_store = MEMORY; BEGIN');
      const reads = new Reads(db);
      const facts = {
        position: reads.meta('position'),
        feedStart: reads.meta('pruned'),
        schema: schemaOf(db),
        batches: reads.batches(reads.batchIds()).batches,
      };
      this.#open.set(readSnapshot, { db, cursors: new Map(), closed: Promise.withResolvers() });
      return { readSnapshot, ...facts };
    } catch (error) {
      db.close();
      throw error;
    }
  }

  next(readSnapshot: number, since: string | undefined): readonly Row[] {
    return since === undefined
      ? this.#nextPage(readSnapshot, 'all', (db) => db.prepare(ALL).iterate())
      : this.#nextPage(readSnapshot, `since ${since}`, (db) => readChangedRows(db, since));
  }

  nextOf(readSnapshot: number, table: TableName): readonly Row[] {
    return this.#nextPage(readSnapshot, `table ${table}`, (db) => db.prepare(OF_TABLE).iterate(table));
  }

  #nextPage(
    readSnapshot: number,
    query: string,
    start: (db: DatabaseSync) => Iterator<unknown>,
  ): readonly Row[] {
    const { db, cursors } = this.#require(readSnapshot);
    const cursor = cursors.getOrInsertComputed(query, () => start(db));
    const page: Row[] = [];
    for (let bytes = 0; page.length < PAGE_ROWS && bytes < PAGE_BYTES; ) {
      const { done, value } = cursor.next();
      if (done) {
        // Replace the cursor with an empty one, because SQLite would restart a finished statement.
        cursors.set(query, [].values());
        break;
      }
      page.push(value as Row);
      bytes += (value as Row).content.length;
    }
    return page;
  }

  ledger(readSnapshot: number): readonly LedgerEntry[] {
    const found: readonly object[] = this.#require(readSnapshot).db.prepare(allEntriesSql('ledger')).all();
    return found as readonly LedgerEntry[];
  }

  tallies(readSnapshot: number): readonly StoredTally[] {
    const found: readonly object[] = this.#require(readSnapshot).db.prepare(talliesSql('tally')).all();
    return found as readonly StoredTally[];
  }

  #require(readSnapshot: number): OpenReadSnapshot {
    const found = this.#open.get(readSnapshot);
    if (found === undefined) throw new StoreError('unavailable', 'the read of the database was cancelled');
    return found;
  }

  close(readSnapshot: number): void {
    const found = this.#open.get(readSnapshot);
    this.#open.delete(readSnapshot);
    found?.db.close();
    found?.closed.resolve();
  }

  closeAll(): void {
    for (const readSnapshot of this.#open.keys()) this.close(readSnapshot);
  }

  get isAnyOpen(): boolean {
    return this.#open.size > 0;
  }

  /** Resolves when no snapshot is open, including those that are opened meanwhile. */
  async idle(): Promise<void> {
    for (const { closed } of this.#open.values()) await closed.promise;
  }
}
