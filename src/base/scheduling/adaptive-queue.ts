/**
 * Limits concurrent calls to a resource of unknown speed, such as a hardware HSM that may take 20 µs or 200
 * ms for a call.
 *
 * If all calls were sent at once, a slow resource would answer the last ones after their deadline. It would
 * look broken, and would waste time on abandoned calls. So only a few calls run at a time. The others wait
 * here, where callers (*parties*) take turns, and are refused if their turn does not come soon. The
 * concurrency limit adapts like TCP's congestion window: it grows by one after a quick call, and halves after
 * a slow one.
 */
import { RoundRobin } from './fair-queue.ts';

const MAX_RUNNING = 16;
const SLOW_MS = 250;
const MAX_WAIT_MS = 2_000;
/**
 * The most calls that a party may queue once calls have begun to time out. Further ones would time out too,
 * so they are refused at once. A burst to a fast resource may queue more.
 */
const MAX_BACKLOG = 32;

/** A queue with an adaptive concurrency limit. `refusal` creates the error for a call that gets no turn. */
export class AdaptiveQueue<Party = string> {
  readonly #refusal: () => Error;
  readonly #waiting = new RoundRobin<() => void, Party>();
  #limit = 1;
  #running = 0;
  #isOverloaded = false;

  constructor(refusal: () => Error) {
    this.#refusal = refusal;
  }

  /** Runs `work` in the party's turn. If it rejects with the error of `refusal`, `work` has not begun. */
  async run<T>(party: Party, work: () => T | Promise<T>): Promise<T> {
    if (this.#running < this.#limit) this.#running += 1;
    else await this.#waitForTurn(party);
    const began = performance.now();
    try {
      return await work();
    } finally {
      this.#adapt(performance.now() - began);
      this.#running -= 1;
      this.#admitWaiting();
    }
  }

  #admitWaiting(): void {
    while (this.#running < this.#limit && this.#waiting.size > 0) {
      this.#running += 1;
      this.#waiting.take()?.();
    }
    if (this.#waiting.size === 0) this.#isOverloaded = false;
  }

  #waitForTurn(party: Party): Promise<void> {
    if (this.#isOverloaded && this.#waiting.sizeOf(party) >= MAX_BACKLOG) throw this.#refusal();
    return new Promise((resolve, reject) => {
      // A party's calls expire in their order of arrival, so the call that expires is the party's oldest.
      const timer = setTimeout(() => {
        this.#waiting.dropOldest(party);
        this.#isOverloaded = true;
        reject(this.#refusal());
      }, MAX_WAIT_MS);
      this.#waiting.add(party, () => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  #adapt(tookMs: number): void {
    if (tookMs > SLOW_MS) this.#limit = Math.ceil(this.#limit / 2);
    // Raise the limit only if it was reached. Otherwise a quick call is no evidence that more would be quick.
    else if (this.#running >= this.#limit) this.#limit = Math.min(this.#limit + 1, MAX_RUNNING);
  }
}
