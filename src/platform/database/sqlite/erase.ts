/**
 * Makes all deleted rows unrecoverable from the SQLite database's files. The quick erasure (padding.ts)
 * covers only the rows that hold secrets. A vacuum rewrites every page, and the truncating checkpoint takes
 * the old pages out of the write-ahead log (WAL). `VACUUM INTO` would need half the space, but a CLI command
 * that is reading the store would pair the old file with the new WAL.
 *
 * A vacuum takes time in proportion to the database's size, so only an operator can ask for it. It runs on a
 * thread and a connection of its own, while the store's worker keeps answering reads. Commits wait, and the
 * disk needs space for two copies of the store.
 */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { programFile } from '@lockholm/base/program-file';
import { StoreError } from '../contract.ts';

const SQLITE_CANTOPEN = 14;

/**
 * The result of a vacuum. `isBlocked` means that a reader kept the old pages in the WAL. `errcode` is
 * SQLite's result code.
 */
export type ErasureOutcome =
  { readonly isBlocked: boolean } | { readonly message: string; readonly errcode: unknown };

export const blockedErasure = (): StoreError =>
  new StoreError(
    'unavailable',
    'deleted rows are not yet erased: another process is reading the store; end it and try again',
  );

/**
 * Rewrites the database and empties its WAL. The caller MUST start no write and no read snapshot until this
 * settles. Rejects with SQLite's error, or with StoreError `unavailable` if a reader blocks the checkpoint.
 */
export async function eraseAll(path: string): Promise<'erased'> {
  const options = { workerData: path, execArgv: [], env: {}, name: 'erasure' };
  const worker = new Worker(programFile('platform/database/sqlite/erase-worker'), options);
  const [outcome] = (await once(worker, 'message')) as [ErasureOutcome];
  // The process may be out of file descriptors. Unlike on the store's own connection, that is not fatal.
  if ('message' in outcome && (Number(outcome.errcode) & 0xff) === SQLITE_CANTOPEN)
    throw new StoreError('unavailable', `deleted rows are not yet erased: ${outcome.message}`);
  if ('message' in outcome) throw Object.assign(new Error(outcome.message), { errcode: outcome.errcode });
  if (outcome.isBlocked) throw blockedErasure();
  return 'erased';
}
