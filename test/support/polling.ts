/** The one way in which tests poll for a condition: docs/internals/testing.md#waiting-for-a-condition. */
import timers from 'node:timers/promises';
import { inspect } from 'node:util';

/** Ample for a slow machine, and shorter than the 300 seconds after which the runner ends a quick file. */
const TIMEOUT_MS = 240_000;
const FIRST_PAUSE_MS = 10;
const LONGEST_PAUSE_MS = 400;

// Tests mock the timers, `Date` and `performance.now`. Those mocks affect neither of these functions.
const sleep = timers.setTimeout;
const monotonicMs = () => Number(process.hrtime.bigint()) / 1e6;

/**
 * Returns a pause that grows with the time already waited. A poll of a server takes several milliseconds of
 * CPU time, so frequent polls during a long wait would slow down all other tests.
 */
const pauseAfter = (waitedMs: number) => Math.min(FIRST_PAUSE_MS + waitedMs / 5, LONGEST_PAUSE_MS);

export interface WaitOptions {
  /** The time after which a failed poll is the last. Default: four minutes. */
  readonly timeoutMs?: number;
  /** A fixed pause between polls, for a state that passes quickly. Default: from 10 ms, growing to 400 ms. */
  readonly pauseMs?: number;
  /** Returns the state to show after a timeout, such as a log. Default: the result of the last poll. */
  readonly describe?: () => unknown;
  /** Returns the time in milliseconds, for a process whose monotonic clock is moved too. */
  readonly now?: () => number;
}

type Falsy = false | 0 | '' | null | undefined;

/**
 * Calls `poll` until its result is truthy, and returns that result. Rejects at once if `poll` throws. After
 * the timeout, it rejects with an error that names `what`. It never interrupts a poll.
 */
export async function waitFor<T>(
  what: string,
  poll: () => T | Falsy | Promise<T | Falsy>,
  { timeoutMs = TIMEOUT_MS, pauseMs, describe, now = monotonicMs }: WaitOptions = {},
): Promise<T> {
  const began = now();
  for (;;) {
    const result = await poll();
    if (result) return result;
    const waitedMs = now() - began;
    if (waitedMs >= timeoutMs) {
      const last = inspect(describe ? await describe() : result, { depth: 5 });
      throw new Error(`Timed out after ${timeoutMs / 1000} s waiting for: ${what}\nLast seen: ${last}`);
    }
    await sleep(pauseMs ?? pauseAfter(waitedMs));
  }
}

/**
 * Uses `waitFor` to call `attempt` until it does not throw, and returns its result. After the timeout, the
 * message includes the last error.
 */
export async function waitForSuccess<T>(
  what: string,
  attempt: () => T | Promise<T>,
  options: Omit<WaitOptions, 'describe'> = {},
): Promise<T> {
  let lastError: unknown;
  const poll = async () => {
    try {
      return { result: await attempt() };
    } catch (error) {
      lastError = error;
      return undefined;
    }
  };
  return (await waitFor(what, poll, { ...options, describe: () => lastError })).result;
}
