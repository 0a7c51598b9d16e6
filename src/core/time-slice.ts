import { setImmediate as nextTurn } from 'node:timers/promises';

const SLICE_MS = 5;

/** Shares the event loop during long work that must not be refused. Awaiting a cached row does not yield. */
export class TimeSlice {
  #began = performance.now();

  /** Yields to the event loop if a slice has passed since this last did. */
  async yieldIfDue(): Promise<void> {
    if (performance.now() - this.#began < SLICE_MS) return;
    await nextTurn();
    this.#began = performance.now();
  }
}
