/**
 * Opens a store's database. A damaged one, or one of a newer version, is refused before anything is written.
 */
import { statSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { StoreError } from '../contract.ts';
import { prepareFile } from './file.ts';
import { checkSchema, migrate } from './migrate.ts';
import { PAGE_SIZE } from './padding.ts';
import {
  needsRebuild,
  type RebuildProgress,
  rebuild,
  removeUnfinishedCopy,
  requireSpaceForRebuild,
} from './rebuild.ts';

/**
 * Checking a store of this size takes half a second. Larger ones are not checked at start: damage is found
 * when it is read.
 */
const CHECKED_BYTES = 128 * 1024 * 1024;
/** How long a statement waits for the lock of another process. */
export const BUSY_MS = 5000;
/** A commit truncates a longer WAL, once the database has all its pages. */
export const WAL_LIMIT_BYTES = 64 * 1024 * 1024;

const settings = [
  // This affects only a new database.
  `page_size = ${PAGE_SIZE}`,
  // An acknowledged commit survives a power cut (sqlite.org/pragma.html#pragma_synchronous). fullfsync is for
  // macOS.
  'synchronous = FULL',
  'fullfsync = ON',
  'checkpoint_fullfsync = ON',
  'secure_delete = ON',
  // A query must not write rows to temporary files elsewhere.
  'temp_store = MEMORY',
  'cell_size_check = ON',
  'trusted_schema = OFF',
  'cache_size = -32768',
  `journal_size_limit = ${WAL_LIMIT_BYTES}`,
];

function checkWhole(db: DatabaseSync, path: string): void {
  if (statSync(path).size > CHECKED_BYTES) return;
  const problem = Object.values(db.prepare('PRAGMA quick_check(1)').get() ?? {})[0];
  if (problem === 'ok') return;
  throw new StoreError(
    'corrupt',
    `store ${path} is damaged (${problem}); nothing was overwritten. Keep a copy of the folder and restore the ` +
      'last backup',
  );
}

/**
 * Uses a read-only connection, because closing a writable one would checkpoint the WAL into a rejected
 * database.
 */
function checkReadOnly(path: string): { readonly isRebuildDue: boolean } {
  using db = new DatabaseSync(path, { timeout: BUSY_MS, readOnly: true });
  checkSchema(db, path);
  checkWhole(db, path);
  removeUnfinishedCopy(path);
  const isRebuildDue = needsRebuild(db);
  if (isRebuildDue) requireSpaceForRebuild(db, path);
  return { isRebuildDue };
}

/**
 * Switches a new, rebuilt or restored database to WAL mode. From its default mode, SQLite would write a
 * rollback journal for that. After a kill, only a writer could undo it, so `checkReadOnly` would fail at
 * every start. The switch changes only the file's header, which is safe without a journal.
 */
function useWal(db: DatabaseSync): void {
  if (db.prepare('PRAGMA journal_mode').get()?.journal_mode === 'wal') return;
  db.exec('PRAGMA journal_mode = MEMORY; PRAGMA journal_mode = WAL');
}

/**
 * Opens a connection with the store's settings, and then runs `prepare` on it. If that throws, the connection
 * is closed.
 */
export function connect(path: string, prepare?: (db: DatabaseSync) => void): DatabaseSync {
  const db = new DatabaseSync(path, { timeout: BUSY_MS, enableForeignKeyConstraints: false });
  try {
    for (const setting of settings) db.exec(`PRAGMA ${setting}`);
    useWal(db);
    prepare?.(db);
    return db;
  } catch (error) {
    db.close();
    throw error;
  }
}

/** Opens or creates the database in WAL mode, and migrates it to the current schema. */
export function openDatabase(path: string, report: RebuildProgress = () => undefined): DatabaseSync {
  prepareFile(path);
  if (checkReadOnly(path).isRebuildDue) rebuild(path, report);
  return connect(path, migrate);
}
