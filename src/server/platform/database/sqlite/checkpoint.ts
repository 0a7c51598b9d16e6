/**
 * Empties a WAL that has grown long, without holding up reads.
 *
 * SQLite copies the WAL into the database within a commit, whenever it has 1,000 new pages. But it cannot
 * copy what was written after an open cut began. A snapshot of a large store keeps its cut for minutes, and
 * the first commit afterwards would copy all the writes of that time, and the next one would truncate the
 * file. Both take time in proportion, and every read waits for the same thread. So the store leaves a long
 * WAL to a thread and a connection of its own (sqlite.org/wal.html, sections 3.2 and 6).
 */
import { once } from 'node:events';
import type { DatabaseSync } from 'node:sqlite';
import { Worker } from 'node:worker_threads';
import { programFile } from '../../../../base/program-file.ts';

/** SQLite's default. */
const AUTOMATIC_PAGES = 1000;
/** A commit copies this many pages in about the time that starting a thread takes. */
const LONG_PAGES = 4000;

export interface CheckpointOptions {
  readonly path: string;
  /** `PASSIVE` lets writes continue. `TRUNCATE` takes the write lock, and also empties the file. */
  readonly mode: 'PASSIVE' | 'TRUNCATE';
}

/** Whether the WAL has too many pages for a commit to copy. */
export function isWalLong(db: DatabaseSync): boolean {
  const { log, checkpointed } = db.prepare('PRAGMA wal_checkpoint(NOOP)').get() ?? {};
  return Number(log) - Number(checkpointed) > LONG_PAGES;
}

/** Sets whether the commits of this connection copy the WAL. */
export function setAutomaticCheckpoints(db: DatabaseSync, isOn: boolean): void {
  db.exec(`PRAGMA wal_autocheckpoint = ${isOn ? AUTOMATIC_PAGES : 0}`);
}

/** Copies as much of the WAL as readers allow. If this rejects, the WAL still has every commit. */
export async function checkpoint(workerData: CheckpointOptions): Promise<void> {
  const options = { workerData, execArgv: [], env: {}, name: 'checkpoint' };
  await once(new Worker(programFile('server/platform/database/sqlite/checkpoint-worker'), options), 'exit');
}
