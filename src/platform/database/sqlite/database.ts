/**
 * Opens and configures the SQLite database. A database whose header or schema is damaged, or that a newer
 * version wrote, is refused before anything is written. Other damage fails only the requests that read it.
 */
import { DatabaseSync } from 'node:sqlite';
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
import { hasWal, rewriteWal, truncateWal } from './wal-recovery.ts';

/** How long a statement waits for the lock of another process. */
export const BUSY_MS = 5000;
/**
 * The size limit of the write-ahead log (WAL). A commit truncates a longer WAL, once the database has all its
 * pages.
 */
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

/**
 * Checks the schema, and whether the file needs a rebuild. Uses a read-only connection, because closing a
 * writable connection would checkpoint the WAL into a rejected database.
 */
function checkReadOnly(path: string): { readonly isRebuildDue: boolean } {
  using db = new DatabaseSync(path, { timeout: BUSY_MS, readOnly: true });
  checkSchema(db, path);
  removeUnfinishedCopy(path);
  const isRebuildDue = needsRebuild(db);
  if (isRebuildDue) requireSpaceForRebuild(db, path);
  return { isRebuildDue };
}

/**
 * Switches a new, rebuilt or restored database to WAL mode, without a rollback journal on disk. In its
 * default mode, SQLite would write a rollback journal for the switch. After a crash, only a writer could roll
 * that back, so `checkReadOnly` would fail at every start. The switch changes only the file's header, which
 * is safe without a journal.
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
  const isRecovering = hasWal(path);
  if (isRecovering) rewriteWal(path);
  if (checkReadOnly(path).isRebuildDue) rebuild(path, report);
  return connect(path, (db) => {
    if (isRecovering) truncateWal(db, path);
    migrate(db);
  });
}
