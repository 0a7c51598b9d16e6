/**
 * Limits the scrub (the background task that finds and repairs damage) to a fraction of the elapsed time, so
 * that it does not slow down requests.
 */

import { setTimeout as delay } from 'node:timers/promises';

/** The fraction of the time that the scrub may work in the background. */
export const BACKGROUND_SHARE = 1 / 25;
/** The fraction of the time that the scrub may work while an operator is waiting for it. */
export const FOREGROUND_SHARE = 1 / 2;
/** No pause follows less work than this, because timers are not precise enough. */
const WORK_MS = 5;

/**
 * Pauses in proportion to the time that work has taken. It measures elapsed time, which includes waiting for
 * the disk, the database, the engine and the event loop, and starting and running the processes that read the
 * repository. It therefore overestimates the cost of the work, and the work slows down on a busy server.
 */
export class Throttle {
  readonly #maxPauseMs: number;
  readonly #creditMs: number;
  /** The time worked since the last completed pause. */
  #workedMs = 0;
  /** The `performance.now` time at which the work so far will be within its share. */
  #resumeAt = 0;
  #sleeping = new AbortController();

  /**
   * @param maxPauseMs The longest pause.
   * @param creditMs The burst allowance: how far the work may run ahead of its share without a pause.
   */
  constructor(maxPauseMs: number, creditMs = 0) {
    this.#maxPauseMs = maxPauseMs;
    this.#creditMs = creditMs;
  }

  /** Whether more work would exceed its share. An interrupted pause does not change that. */
  get mustPause(): boolean {
    return this.#workedMs >= WORK_MS && performance.now() < this.#resumeAt - this.#creditMs;
  }

  /** Runs `work`, and extends the next pause so that the work takes only the fraction `share` of the time. */
  async measure<T>(share: number, work: () => Promise<T>): Promise<T> {
    const began = performance.now();
    try {
      return await work();
    } finally {
      const now = performance.now();
      this.#workedMs += now - began;
      const resumeAt = Math.max(this.#resumeAt, began) + (now - began) / share;
      this.#resumeAt = Math.min(resumeAt, now + this.#maxPauseMs);
    }
  }

  /** Waits until more work may be done, or until it is interrupted. */
  async pause(): Promise<void> {
    if (!this.mustPause) return;
    await this.sleep(this.#resumeAt - this.#creditMs - performance.now());
    if (!this.mustPause) this.#workedMs = 0;
  }

  /** Cancels the pause that earlier work requires. */
  reset(): void {
    this.#resumeAt = 0;
  }

  async sleep(ms: number): Promise<void> {
    await delay(ms, undefined, { signal: this.#sleeping.signal, ref: false }).catch(() => undefined);
    if (this.#sleeping.signal.aborted) this.#sleeping = new AbortController();
  }

  /** Ends the current sleep or pause, or else the next one. */
  readonly interrupt = (): void => this.#sleeping.abort();
}
