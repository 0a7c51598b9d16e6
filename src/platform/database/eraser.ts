/** Erases deleted rows from the store's files, and reports failures to the operator. */
import { errorOrigin, type Log } from '../../engine/protocol/log.ts';
import { coalesceRuns } from './coalesce-runs.ts';
import { type Store, StoreError } from './contract.ts';

export interface Eraser {
  /** Concurrent calls share one run. A failure is logged before the call rejects. */
  readonly erase: () => Promise<void>;
  /** Returns why the last run failed, or undefined if it did not. */
  readonly problem: () => string | undefined;
}

export function createEraser(store: Pick<Store, 'erase'>, log: Log): Eraser {
  let problem: string | undefined;
  const erase = coalesceRuns(async () => {
    try {
      await store.erase();
      problem = undefined;
    } catch (error) {
      problem = error instanceof StoreError ? error.message : 'an internal error; see the log';
      log('erasure-failed', { problem, ...errorOrigin(error) });
      throw error;
    }
  });
  return { erase, problem: () => problem };
}
