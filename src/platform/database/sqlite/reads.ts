/** The store's read-only queries. */

import type { DatabaseSync, StatementSync } from 'node:sqlite';
import {
  type ChangeEntry,
  type OutboxRow,
  type Row,
  type RowRange,
  type ScanOptions,
  StoreError,
  type TableName,
} from '../contract.ts';
import { prefixEnd } from '../prefix.ts';

/** Greater than every text: SQLite sorts blobs after texts (sqlite.org/datatype3.html, section 4.1). */
const NO_END = Uint8Array.of(0);

type RowColumns = { id: string; version: number; content: Uint8Array; mac: Uint8Array };

/** Synchronous versions of the read methods of `Store`. Arguments MUST already be validated (../check.ts). */
export class Reads {
  readonly #get;
  readonly #scan;
  readonly #ids;
  readonly #count;
  readonly #meta;
  readonly #changes;
  readonly #db: DatabaseSync;
  #outbox: StatementSync | undefined;

  /** These queries work on every schema version. The outbox query does not, so it is prepared on first use. */
  constructor(db: DatabaseSync) {
    this.#db = db;
    this.#get = db.prepare('SELECT id, version, content, mac FROM row WHERE tbl = ? AND id = ?');
    this.#scan = db.prepare(
      'SELECT id, version, content, mac FROM row WHERE tbl = ? AND id >= ? AND id < ? ORDER BY id LIMIT ?',
    );
    this.#ids = db.prepare('SELECT id FROM row WHERE tbl = ? AND id >= ? AND id < ? ORDER BY id');
    this.#count = db.prepare('SELECT count(*) AS n FROM row WHERE tbl = ? AND id >= ? AND id < ?');
    this.#meta = db.prepare('SELECT CAST(value AS TEXT) AS value FROM meta WHERE name = ?');
    this.#changes = db.prepare(
      `SELECT CAST(position AS TEXT) AS position, tbl, id, version FROM change
       WHERE position > :from AND position <= coalesce(
         (SELECT position FROM change WHERE position > :from ORDER BY position, n LIMIT 1 OFFSET :rest),
         9223372036854775807)
       ORDER BY change.position, n`,
    );
  }

  get(table: TableName, id: string): Row | undefined {
    const found = this.#get.get(table, id) as RowColumns | undefined;
    return found && { table, ...found };
  }

  scan(table: TableName, prefix: string, { after, limit }: ScanOptions): readonly Row[] {
    const end = prefixEnd(prefix) ?? NO_END;
    const found = this.#scan.all(table, lowest(prefix, after), end, limit) as RowColumns[];
    return found.map((each) => ({ table, ...each }));
  }

  /** Yields the ids in a range, reading no further than the caller does. */
  *ids({ table, prefix, after, before }: RowRange): Generator<string> {
    const end = before ?? prefixEnd(prefix) ?? NO_END;
    for (const { id } of this.#ids.iterate(table, lowest(prefix, after), end)) yield id as string;
  }

  count(table: TableName, prefix: string): number {
    const found = this.#count.get(table, prefix, prefixEnd(prefix) ?? NO_END) as { n: number };
    return found.n;
  }

  meta(name: 'position' | 'pruned'): string {
    const found = this.#meta.get(name) as { value: string } | undefined;
    if (!found) throw new StoreError('corrupt', `the store has lost its ${name}; restore the last backup`);
    return found.value;
  }

  changes(position: string, limit: number): readonly ChangeEntry[] {
    const from = BigInt(position);
    if (from < BigInt(this.meta('pruned')) || from > BigInt(this.meta('position')))
      throw new StoreError('pruned', `the change feed does not reach position ${position}`);
    const found = this.#changes.all({ from, rest: limit - 1 }) as (Omit<ChangeEntry, 'table'> & {
      tbl: TableName;
    })[];
    return found.map(({ tbl, ...each }) => ({ ...each, table: tbl }));
  }

  outbox(limit: number): readonly OutboxRow[] {
    this.#outbox ??= this.#db.prepare(
      'SELECT event_id AS id, envelope, body, mac FROM outbox ORDER BY seq LIMIT ?',
    );
    const found = this.#outbox.all(limit) as unknown as OutboxRow[];
    return found.map(({ id, envelope, body, mac }) => ({ id, envelope, body, mac }));
  }
}

/** Returns the inclusive lower bound of a scan. Appending NUL to `after` excludes `after` itself. */
function lowest(prefix: string, after: string | undefined): string {
  if (after === undefined || Buffer.compare(Buffer.from(after), Buffer.from(prefix)) < 0) return prefix;
  return `${after}\0`;
}
