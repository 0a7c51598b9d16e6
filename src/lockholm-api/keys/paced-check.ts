import { setTimeout as delay } from 'node:timers/promises';

/** A check that takes at most this long runs for every caller. */
const QUICK_MS = 250;
/** The result of a slower check is reused for this multiple of its duration, up to `MAX_PAUSE_MS`. */
const PAUSE_FACTOR = 50;
const MAX_PAUSE_MS = 5 * 60_000;
/** How long a caller waits for the check. The monitor allows three seconds for all subsystems. */
const WAIT_MS = 2000;
const MAX_AGE_MS = 15 * 60_000;

/**
 * Returns a function that runs a check whose cost tenants control, such as by creating keys. The monitor
 * calls it at every scrape of the metrics. Without pacing, one large account would keep the server busy with
 * the check, and delay the detection of all other problems. `now` is a monotonic clock in milliseconds.
 *
 * If the check takes longer than `WAIT_MS`, it continues in the background. The caller gets the previous
 * result, or `unfinished` if there is none within `MAX_AGE_MS`. A check can therefore fail while no caller is
 * waiting, so `onFailure` also gets the error. It is called once for each series of consecutive failures.
 */
export function pacedCheck<T>(
  check: () => Promise<T>,
  onFailure: (error: unknown) => void,
  now = () => performance.now(),
): () => Promise<T | 'unfinished'> {
  let last: { readonly result: T; readonly ended: number; readonly pause: number } | undefined;
  let running: Promise<T> | undefined;
  let isFailing = false;

  async function run(): Promise<T> {
    const began = now();
    const result = await check().catch((error: unknown) => {
      if (!isFailing) onFailure(error);
      isFailing = true;
      throw error;
    });
    isFailing = false;
    const duration = now() - began;
    const pause = duration <= QUICK_MS ? 0 : Math.min(duration * PAUSE_FACTOR, MAX_PAUSE_MS);
    last = { result, ended: now(), pause };
    return result;
  }

  return async () => {
    if (last !== undefined && now() < last.ended + last.pause) return last.result;
    running ??= run().finally(() => {
      running = undefined;
    });
    const previous = last !== undefined && now() <= last.ended + MAX_AGE_MS ? last.result : 'unfinished';
    return Promise.race([running, delay<T | 'unfinished'>(WAIT_MS, previous, { ref: false })]);
  };
}
