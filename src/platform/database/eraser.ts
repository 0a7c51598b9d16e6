/** Erases deleted secrets from the database's files, and reports failures to the operator. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import { type Store, StoreError } from './contract.ts';

export interface Eraser {
  /** Runs an erasure. Concurrent calls share one run. A failure is logged before the call rejects. */
  readonly erase: () => Promise<void>;
  /** Returns why the last run failed, or undefined if it did not. */
  readonly problem: () => string | undefined;
}

/**
 * Returns an eraser for the store. After a failure it creates an empty file at `failedPath`, which keeps the
 * failure visible across restarts until an erasure succeeds.
 */
export function createEraser(store: Pick<Store, 'erase'>, failedPath: string, log: Log): Eraser {
  let problem = existsSync(failedPath) ? 'it failed before the last restart; see the server log' : undefined;
  const erase = coalesceRuns(async () => {
    try {
      await store.erase();
      if (problem !== undefined) await rm(failedPath, { force: true });
      problem = undefined;
    } catch (error) {
      problem = error instanceof StoreError ? error.message : 'an internal error; see the server log';
      log('erasure-failed', { problem, ...errorOrigin(error) });
      await replaceFileDurably(failedPath, '', 0o600).catch((cause: unknown) =>
        log('erasure-failure-not-stored', errorOrigin(cause)),
      );
      throw error;
    }
  });
  return { erase, problem: () => problem };
}
