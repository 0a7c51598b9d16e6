/**
 * A file lock that is released when its process ends, even by a crash. It is implemented as an exclusive
 * transaction on an empty SQLite file.
 *
 * POSIX drops a process's locks on a file when the process closes any descriptor of that file (fcntl(2)), so
 * the process MUST open the file through SQLite alone.
 */
import { closeSync, openSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';

/** SQLite's error code SQLITE_BUSY. */
const BUSY = 5;
/** References to the open databases, which keep garbage collection from closing them. */
const held = new Set<DatabaseSync>();

/**
 * Locks the file without waiting. Returns a function that releases the lock, or undefined if the file is
 * locked already, by this process or another.
 */
export function lockFile(path: string): (() => void) | undefined {
  createIfAbsent(path);
  const db = new DatabaseSync(path, { timeout: 0 });
  try {
    db.exec('BEGIN EXCLUSIVE');
  } catch (error) {
    db.close();
    if (error instanceof Error && 'errcode' in error && error.errcode === BUSY) return undefined;
    throw error;
  }
  held.add(db);
  return () => {
    if (held.delete(db)) db.close();
  };
}

/**
 * Creates the file. An existing one is never opened, because closing it would drop this process's locks on
 * it.
 */
function createIfAbsent(path: string): void {
  try {
    closeSync(openSync(path, 'wx', 0o600));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
}
