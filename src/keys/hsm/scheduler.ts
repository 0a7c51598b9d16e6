/**
 * Keeps PKCS #11 applications from slowing down the custom key stores that use the same HSM. Application
 * requests run in short time slices, so that key stores are served between them. While a key store is busy,
 * applications get a fifth of the main thread. Sessions take turns.
 */
import { RoundRobin } from '@lockholm/base/scheduling/fair-queue';
import { HsmError } from './protocol/errors.ts';

const SLICE_MS = 1;
/**
 * A key store counts as busy if it made at least BATCH calls within this time. Fewer calls do not slow
 * applications down.
 */
const BUSY_MS = 250;
const BATCH = 32;
/** The fraction of the main thread that applications get while a key store is busy. */
const SHARE = 1 / 5;
/** The shortest delay of a timer. */
const TIMER_MS = 1;
const MAX_QUEUED_BYTES = 64 * 1024 * 1024;
/** The estimated memory of a request or attribute, without its bytes. */
const OVERHEAD = 256;
const MAX_LIST = 1024;

/** Queues application requests by session, and tracks whether a key store is busy. */
export class Scheduler {
  readonly #jobs = new RoundRobin<() => void, object>();
  #queuedBytes = 0;
  #isScheduled = false;
  #keyStoreCalls = 0;
  #batchBegan = Number.NEGATIVE_INFINITY;
  #previousBatchBegan = Number.NEGATIVE_INFINITY;
  #notBefore = 0;

  get isKeyStoreBusy(): boolean {
    return performance.now() - this.#previousBatchBegan < BUSY_MS;
  }

  noteKeyStoreCall(): void {
    this.#keyStoreCalls = (this.#keyStoreCalls + 1) % BATCH;
    if (this.#keyStoreCalls !== 0) return;
    this.#previousBatchBegan = this.#batchBegan;
    this.#batchBegan = performance.now();
  }

  /**
   * Calls `work` in the session's turn with a copy of the request, which is erased when it has settled.
   * Rejects with `busy`.
   */
  async run<Request>(
    session: object,
    request: Request,
    work: (request: Request) => unknown,
  ): Promise<unknown> {
    const copies: Uint8Array[] = [];
    const copy = copyOf(request, copies) as Request;
    const size = copies.reduce((sum, { length }) => sum + length + OVERHEAD, OVERHEAD);
    this.#queuedBytes += size;
    try {
      if (this.#queuedBytes > MAX_QUEUED_BYTES) throw new HsmError('busy', 'too many requests are waiting');
      return await new Promise((resolve) => this.#enqueue(session, () => resolve(Promise.try(work, copy))));
    } finally {
      this.#queuedBytes -= size;
      for (const bytes of copies) bytes.fill(0);
    }
  }

  #enqueue(session: object, job: () => void): void {
    this.#jobs.add(session, job);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled || this.#jobs.size === 0) return;
    this.#isScheduled = true;
    const delay = this.#notBefore - performance.now();
    if (delay < TIMER_MS) setImmediate(() => this.#runSlice());
    else setTimeout(() => this.#runSlice(), delay);
  }

  #runSlice(): void {
    const start = performance.now();
    const isShared = this.isKeyStoreBusy;
    do this.#jobs.take()?.();
    while (this.#jobs.size > 0 && performance.now() - start < SLICE_MS);
    if (isShared) this.#notBefore = Math.max(this.#notBefore, start) + (performance.now() - start) / SHARE;
    this.#isScheduled = false;
    this.#schedule();
  }
}

/** Copies a request, whose bytes alias the receive buffer. Adds the copied bytes to `copies`. */
export function copyOf(value: unknown, copies: Uint8Array[]): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) {
    if (value.length > MAX_LIST) throw new HsmError('refused', 'a list has at most 1,024 items');
    return value.map((item) => copyOf(item, copies));
  }
  if (!(value instanceof Uint8Array))
    return Object.fromEntries(Object.entries(value).map(([name, member]) => [name, copyOf(member, copies)]));
  const bytes = Buffer.from(value);
  copies.push(bytes);
  return bytes;
}
