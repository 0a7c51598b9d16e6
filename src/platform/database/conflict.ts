/** Handles database commits that lost to a concurrent change. Such a commit wrote nothing. */
import { randomInt } from 'node:crypto';
import { retry } from '@lockholm/base/scheduling/retry';
import { StoreError } from './contract.ts';

/**
 * The maximum number of attempts. It is high because another node with a queue of changes to one row commits
 * them back to back, and wins every conflict until its queue is empty.
 */
const MAX_ATTEMPTS = 64;
/** The longest wait before an attempt grows by this much with each conflict. */
const BACKOFF_MS = 4;
const MAX_BACKOFF_MS = 40;

/** Whether a commit failed because one of its conditions did not hold. */
export const isConflict = (error: unknown): boolean =>
  error instanceof StoreError && error.code === 'conflict';

/**
 * Rethrows any error but a conflict. Pass this function to `catch` if the concurrent change does the same
 * work.
 */
export function ignoreConflict(error: unknown): void {
  if (!isConflict(error)) throw error;
}

/**
 * Returns the backoff. The first retry is immediate, because by then the call has locked its rows and other
 * calls are waiting for it.
 */
const pauseMs = (failures: number): number | undefined =>
  failures > 1 ? randomInt(Math.min(failures * BACKOFF_MS, MAX_BACKOFF_MS)) : undefined;

/**
 * Runs `attempt`, and after a conflict runs it again with random backoff. `attempt` MUST reread the rows that
 * it changes. Rejects with the last conflict after `MAX_ATTEMPTS`, or when `canRetry` returns false.
 */
export const retryConflicts = <T>(attempt: () => Promise<T>, canRetry?: () => boolean): Promise<T> =>
  retry(attempt, {
    isTransient: (error) => isConflict(error) && canRetry?.() !== false,
    attempts: MAX_ATTEMPTS,
    pauseMs,
  });
