/**
 * Opens the two SQLite databases that a restore uses: the server's new database, and a temporary map. Neither
 * is crash-safe, because a failed restore starts over.
 */

import { chmodSync, renameSync, rmSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import type { Row } from '../contract.ts';
import { openDatabase } from './database.ts';
import { schemaOf } from './migrate.ts';
import { paddingOf } from './padding.ts';

/** Fills a new store with rows that keep their versions and MACs. */
export function openStoreLoader(path: string) {
  const db = openDatabase(path);
  db.exec('PRAGMA journal_mode = DELETE; BEGIN');
  const put = db.prepare(
    'INSERT OR REPLACE INTO row (tbl, id, version, mac, padding, content) VALUES (?, ?, ?, ?, zeroblob(?), ?)',
  );
  const remove = db.prepare('DELETE FROM row WHERE tbl = ? AND id = ?');
  return {
    schema: schemaOf(db),
    /** Version 0 deletes the row. */
    put({ table, id, version, content, mac }: Row): void {
      if (version === 0) remove.run(table, id);
      else put.run(table, id, version, mac, paddingOf(table), content);
    },
    /** Commits the rows. The numbering of commits continues at `position`. */
    finish(position: string): void {
      db.prepare("UPDATE meta SET value = ? WHERE name IN ('position', 'pruned')").run(BigInt(position));
      // The vacuum erases rows that were loaded and then deleted. It writes to a new file, because an
      // in-memory vacuum would need as much memory as the database's size.
      db.exec('COMMIT');
      db.prepare('VACUUM INTO ?').run(`${path}.new`);
      db.close();
      chmodSync(`${path}.new`, 0o600);
      renameSync(`${path}.new`, path);
    },
    [Symbol.dispose]: () => db[Symbol.dispose](),
  };
}

export type StoreLoader = ReturnType<typeof openStoreLoader>;

/** Opens a map in a temporary file, for more entries than fit in memory. */
export function openDiskMap<Value>(path: string) {
  const db = new DatabaseSync(path);
  db.exec('PRAGMA synchronous = OFF; PRAGMA cache_size = -32768');
  db.exec('CREATE TABLE map (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID; BEGIN');
  const put = db.prepare('INSERT OR REPLACE INTO map VALUES (?, ?)');
  const take = db.prepare('DELETE FROM map WHERE key = ? RETURNING value');
  const next = db.prepare('SELECT key, value FROM map WHERE key > ? ORDER BY key LIMIT 1');
  return {
    set: (key: string, value: Value): void => void put.run(key, JSON.stringify(value)),
    /** Removes an entry and returns its value. */
    take(key: string): Value | undefined {
      const found = take.get(key);
      return found && (JSON.parse(String(found.value)) as Value);
    },
    /** Yields the entries whose keys begin with `prefix`. They may be removed meanwhile. */
    *entries(prefix: string): Generator<readonly [string, Value]> {
      for (
        let found = next.get(prefix);
        found && String(found.key).startsWith(prefix);
        found = next.get(String(found.key))
      )
        yield [String(found.key), JSON.parse(String(found.value)) as Value];
    },
    [Symbol.dispose](): void {
      db.close();
      rmSync(path);
    },
  };
}
