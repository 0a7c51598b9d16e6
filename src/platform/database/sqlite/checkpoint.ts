/**
 * Empties SQLite's write-ahead log (WAL) without blocking requests. This is needed to erase deleted secrets
 * (padding.ts), and after a long read snapshot.
 *
 * SQLite normally copies the WAL into the database during a commit, whenever the WAL has 1,000 new pages. But
 * it cannot copy pages that are newer than an open read snapshot, and the backup of a large store keeps its
 * snapshot open for minutes. The first commit afterwards would copy all the writes of that time, and the next
 * would truncate the file. Each takes seconds per gigabyte, on the thread that every request waits for. So
 * this file turns off the automatic copy and truncation, copies on a separate thread and connection, and then
 * truncates the file in steps (sqlite.org/wal.html, sections 3.2 and 6).
 */
import { once } from 'node:events';
import { realpathSync, statSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { Worker } from 'node:worker_threads';
import { programFile } from '@lockholm/base/program-file';
import { BUSY_MS, WAL_LIMIT_BYTES } from './database.ts';
import { schemaOf } from './migrate.ts';

/** SQLite's default for the number of new pages that triggers a checkpoint. */
const AUTOMATIC_PAGES = 1000;
/**
 * Above this many pending pages, the copy runs on another thread. A commit copies this many pages in about
 * the time that starting a thread takes.
 */
export const LONG_PAGES = 4000;
const TRUNCATED_AT_ONCE = 16 * 1024 * 1024;

/** Returns the number of pages in the WAL that the database does not have yet. */
export function countPendingPages(db: DatabaseSync): number {
  const { log, checkpointed } = db.prepare('PRAGMA wal_checkpoint(NOOP)').get() ?? {};
  return Number(log) - Number(checkpointed);
}

/** Sets whether the commits of this connection copy and truncate the WAL. */
export function setAutomaticCheckpoints(db: DatabaseSync, isOn: boolean): void {
  db.exec(`PRAGMA wal_autocheckpoint = ${isOn ? AUTOMATIC_PAGES : 0}`);
  db.exec(`PRAGMA journal_size_limit = ${isOn ? WAL_LIMIT_BYTES : -1}`);
}

/** Copies as much of the WAL as readers allow. If this rejects, the WAL still has every commit. */
export async function checkpoint(path: string): Promise<void> {
  const options = { workerData: path, execArgv: [], env: {}, name: 'checkpoint' };
  await once(new Worker(programFile('platform/database/sqlite/checkpoint-worker'), options), 'exit');
}

/**
 * Copies the pending pages, which MUST be few, and truncates the WAL by one step. It does not wait for a
 * reader, because every request would wait with it.
 */
export function shrinkWal(db: DatabaseSync, path: string): 'empty' | 'shorter' | 'blocked' {
  const rest = statSync(`${realpathSync(path)}-wal`).size - TRUNCATED_AT_ONCE;
  db.exec('PRAGMA busy_timeout = 0');
  try {
    const mode = rest > 0 ? 'RESTART' : 'TRUNCATE';
    if (db.prepare(`PRAGMA wal_checkpoint(${mode})`).get()?.busy !== 0) return 'blocked';
  } finally {
    db.exec(`PRAGMA busy_timeout = ${BUSY_MS}`);
  }
  if (rest <= 0) return 'empty';
  // The first commit after a RESTART checkpoint truncates the file to the limit. This commit changes nothing
  // else.
  db.exec(`PRAGMA journal_size_limit = ${rest}; PRAGMA user_version = ${schemaOf(db)}`);
  return 'shorter';
}
