/** Work that is tried again after it fails. */
import { setTimeout as delay } from 'node:timers/promises';

export interface RetryPolicy {
  /** Whether another attempt could succeed after this error. It is not asked after the last attempt. */
  isTransient(error: unknown): boolean;
  /** The maximum number of attempts, the first included. Default: no limit. */
  readonly attempts?: number;
  /**
   * The pause in milliseconds before the next attempt, or a function that computes it from the number of
   * failures so far. Without a pause, the next attempt starts at once.
   */
  readonly pauseMs?: number | ((failures: number) => number | undefined);
  /** Lets the process exit during a pause. */
  readonly isBackground?: true;
  /** Runs after each pause. If it throws, `retry` rejects with that error. */
  beforeRetry?(): unknown;
}

/**
 * Resolves with the result of the first attempt that succeeds. Rejects with the last error if the policy
 * allows no more.
 */
export async function retry<T>(attempt: () => Promise<T>, policy: RetryPolicy): Promise<T> {
  for (let failures = 1; ; failures += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (failures === policy.attempts || !policy.isTransient(error)) throw error;
    }
    const ms = typeof policy.pauseMs === 'function' ? policy.pauseMs(failures) : policy.pauseMs;
    if (ms !== undefined) await delay(ms, undefined, { ref: !policy.isBackground });
    if (policy.beforeRetry) await policy.beforeRetry();
  }
}

/**
 * Returns a function that computes a pause in milliseconds from the number of failures: `firstMs` after the
 * first failure, and then twice as long each time, up to `maxMs`.
 */
export const exponentialBackoff =
  (firstMs: number, maxMs: number) =>
  (failures: number): number =>
    Math.min(firstMs * 2 ** (failures - 1), maxMs);
