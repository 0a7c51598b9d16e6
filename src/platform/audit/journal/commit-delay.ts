/**
 * Delays a write to the audit log until enough events have arrived, like PostgreSQL's `commit_delay`. A small
 * write takes as long as a large one, and all later events wait for it.
 */

/**
 * The delay is one millisecond per this many expected events, so only a busy server waits longer than a
 * millisecond.
 */
const EVENTS_PER_MS = 8;
const MAX_DELAY_MS = 5;

/** Adapts the target batch size to the current load. */
export class CommitDelay {
  /**
   * Event counts of the last two writes. Under steady load, each concurrent call has an event in one of those
   * two writes.
   */
  #last = 0;
  #before = 0;
  /** The number of events that the next write waits for. */
  #enough = 0;
  /** Ends the current wait. */
  #begin: (() => void) | undefined;

  /** Resolves when there are as many events as the last two writes had on average, or after the delay. */
  async waitFor(events: readonly unknown[]): Promise<void> {
    this.#enough = (this.#last + this.#before) >> 1;
    if (events.length < this.#enough) {
      await new Promise<void>((resolve) => {
        this.#begin = resolve;
        setTimeout(resolve, Math.min(Math.ceil(this.#enough / EVENTS_PER_MS), MAX_DELAY_MS));
      });
      this.#begin = undefined;
    }
    this.#before = this.#last;
    this.#last = events.length;
  }

  /** MUST be called after each event, with the number of pending events. */
  notify(count: number): void {
    if (count >= this.#enough) this.#begin?.();
  }
}
