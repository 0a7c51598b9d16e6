/**
 * Copies a database into a new file, if its layout is not the layout that the erasure of deleted secrets
 * relies on (padding.ts). That happens after a tool has changed `page_size` or `auto_vacuum`.
 *
 * The copy replaces the old file only when it is complete, migrated and on disk. Until then the old file
 * keeps its rows and its schema, so after a crash or a full disk the next start begins again. The copy has
 * only live rows, which also erases whatever the old file kept of deleted rows.
 */
import {
  closeSync,
  fsyncSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { freeSpace } from '@lockholm/base/files/disk-space';
import { StoreError } from '../contract.ts';
import { migrate, pragma, schemaOf } from './migrate.ts';
import { PADDED_TABLES } from './padded-tables.ts';
import { PADDING_BYTES, PAGE_SIZE, paddingOf } from './padding.ts';

const ROWS_AT_ONCE = 10_000;
const MIB = 1024 * 1024;
/** Disk space that the rest of startup needs. */
const SPARE_BYTES = 4 * MIB;

/** Receives the share of the rows that are copied, as a whole number that grows from 0 to 100. */
export type RebuildProgress = (percent: number) => void;

const copyPathOf = (path: string): string => `${realpathSync(path)}.new`;

/** Removes the copy of a rebuild that was interrupted, because it has secrets that no erasure would find. */
export const removeUnfinishedCopy = (path: string): void => rmSync(copyPathOf(path), { force: true });

export function needsRebuild(db: DatabaseSync): boolean {
  if (schemaOf(db) === 0) return false;
  return pragma(db, 'page_size') !== PAGE_SIZE || pragma(db, 'auto_vacuum') !== 0;
}

/**
 * Throws StoreError `full` unless the disk has space for the copy. The estimate is too high for large rows,
 * but an exact figure would take a pass over all of them.
 */
export function requireSpaceForRebuild(db: DatabaseSync, path: string): void {
  const used = (pragma(db, 'page_count') - pragma(db, 'freelist_count')) * pragma(db, 'page_size');
  const count = db.prepare('SELECT count(*) AS n FROM row WHERE tbl = ?');
  const padded = [...PADDED_TABLES].reduce((sum, table) => sum + Number(count.get(table)?.n), 0);
  // The extra quarter is for the index, which repeats each id.
  const needed = 1.25 * used + padded * (PADDING_BYTES + 512) + SPARE_BYTES;
  // Count an unfinished copy as free space, because startup removes it first.
  const free = freeSpace(path).bytes + (statSync(copyPathOf(path), { throwIfNoEntry: false })?.size ?? 0);
  if (free >= needed) return;
  throw new StoreError(
    'full',
    `store ${path} must be copied, because its page_size or auto_vacuum was changed. ` +
      `That needs ${Math.ceil(needed / MIB)} MiB, and its disk has ${Math.floor(free / MIB)} MiB free. ` +
      'Add space. The store was not changed',
  );
}

/**
 * Replaces the database by a copy with the newest schema. Throws SQLite's error if the disk is full, a page
 * is damaged, or another process has the database open.
 */
export function rebuild(path: string, report: RebuildProgress): void {
  const [original, copy] = [realpathSync(path), copyPathOf(path)];
  report(0);
  {
    // This merges the write-ahead log (WAL) and removes it, which is refused while any other connection is
    // open. Such a connection would later pair the old file with the WAL of the new file. MEMORY leaves no
    // rollback journal behind after a crash: see `useWal` in database.ts.
    using db = new DatabaseSync(original);
    db.exec('PRAGMA synchronous = FULL; PRAGMA fullfsync = ON; PRAGMA journal_mode = MEMORY');
  }
  try {
    writeFileSync(copy, '', { mode: 0o600, flag: 'wx' });
    writeCopy(original, copy, report);
    renameSync(copy, original);
  } finally {
    rmSync(copy, { force: true });
  }
  const folder = openSync(dirname(original), 'r');
  fsyncSync(folder);
  closeSync(folder);
  report(100);
}

function writeCopy(original: string, copy: string, report: RebuildProgress): void {
  using db = new DatabaseSync(copy);
  // A copy that fails is discarded, so it needs no rollback journal on disk.
  db.exec(`
    PRAGMA page_size = ${PAGE_SIZE}; PRAGMA journal_mode = MEMORY; PRAGMA synchronous = FULL; PRAGMA fullfsync = ON;
    PRAGMA secure_delete = ON; PRAGMA temp_store = MEMORY; PRAGMA cell_size_check = ON; PRAGMA trusted_schema = OFF`);
  {
    using old = new DatabaseSync(original, { readOnly: true });
    migrate(db, schemaOf(old));
  }
  db.prepare('ATTACH ? AS old').run(original);
  db.exec('BEGIN');
  const others = db.prepare("SELECT name FROM main.sqlite_schema WHERE type = 'table' AND name != 'row'");
  for (const { name } of others.all())
    db.exec(`DELETE FROM main.${name}; INSERT INTO main.${name} SELECT * FROM old.${name}`);
  copyRows(db, report);
  db.exec('COMMIT; DETACH old');
  migrate(db);
}

/** Copies in the order of the ids, which fills the index's pages and keeps a listing's rows together. */
function copyRows(db: DatabaseSync, report: RebuildProgress): void {
  db.function('padding_of', { deterministic: true }, (table) => paddingOf(String(table)));
  const total = Number(db.prepare('SELECT count(*) AS n FROM old.row').get()?.n);
  const copyNext = db.prepare(
    `INSERT INTO main.row (tbl, id, version, mac, padding, content)
     SELECT tbl, id, version, mac, zeroblob(padding_of(tbl)), content FROM old.row
     WHERE (tbl, id) > (?, ?) ORDER BY tbl, id LIMIT ${ROWS_AT_ONCE}`,
  );
  const lastCopied = db.prepare('SELECT tbl, id FROM main.row ORDER BY rowid DESC LIMIT 1');
  let reported = 0;
  for (let copied = 0; copied < total; ) {
    const { tbl = '', id = '' } = lastCopied.get() ?? {};
    const { changes } = copyNext.run(tbl, id);
    if (changes === 0) throw new StoreError('corrupt', 'the store is damaged; restore the last backup');
    copied += Number(changes);
    const percent = Math.floor((100 * copied) / total);
    if (percent > reported && percent < 100) report(percent);
    reported = percent;
  }
}
