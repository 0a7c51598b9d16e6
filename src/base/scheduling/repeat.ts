/** Runs work periodically, on a fixed interval or with a pause between runs. */
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../errors.ts';

export interface RepeatOptions {
  /** Also calls the work once before `repeat` returns. */
  readonly startsNow?: true;
  /** Keeps the process from exiting until the repetition is stopped. */
  readonly keepsAlive?: true;
}

/**
 * Calls `work` every `everyMs` milliseconds, even while an earlier call is still running. `work` MUST handle
 * its own errors. Returns a function that stops further calls, and does not wait for running ones.
 */
export function repeat(everyMs: number, work: () => unknown, options: RepeatOptions = {}): () => void {
  const timer = setInterval(work, everyMs);
  if (!options.keepsAlive) timer.unref();
  if (options.startsNow) work();
  return () => clearInterval(timer);
}

/**
 * Runs `work` now, and again `tickMs` milliseconds after each run has ended, so that runs never overlap.
 * Resolves when the signal has aborted and the last run has ended. A failure is reported once, until the work
 * succeeds or fails in another way.
 */
export async function repeatSerially(
  { tickMs, report }: { readonly tickMs: number; readonly report: (error: Error) => void },
  signal: AbortSignal,
  work: (tick: number) => Promise<void>,
): Promise<void> {
  let reported = '';
  for (let tick = 0; !signal.aborted; tick += 1) {
    try {
      await work(tick);
      reported = '';
    } catch (error) {
      if (!signal.aborted && messageOf(error) !== reported)
        report(new Error(messageOf(error), { cause: error }));
      reported = messageOf(error);
    }
    await delay(tickMs, undefined, { signal, ref: false }).catch(() => undefined);
  }
}
