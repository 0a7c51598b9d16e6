/**
 * Queues incoming requests in a high-availability cluster until this node has read the other nodes' changes
 * from the database. That normally takes a millisecond, but during a database failover all requests
 * accumulate here.
 *
 * The requests are not authenticated yet, so memory is shared fairly by client address. A request whose
 * client has disconnected is dropped: the client has probably retried it, and a late change could undo a
 * newer one.
 */
import { MIB } from '@lockholm/base/lru-cache';
import { MemoryShares } from '@lockholm/base/scheduling/memory-shares';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { StoreError } from '../database/contract.ts';
import { CALL_BYTES } from './call-memory.ts';

const BUDGET_BYTES = 128 * MIB;
/**
 * The hard limit on memory. It is needed because each new address gets a share, and one client can have many
 * addresses.
 */
const MAX_BYTES = 2 * BUDGET_BYTES;
/** How often the requests of disconnected clients are dropped. */
const SWEEP_MS = 500;

export interface Waiter {
  readonly request: { readonly bodyBytes?: number };
  /** Returns whether the client is still waiting for the response after `waitedMs` milliseconds. */
  isWanted(waitedMs: number): boolean;
}

/** A waiting request, and the function that frees its share of the memory budget. */
interface Place<T> {
  readonly waiter: T;
  readonly free: () => void;
}

interface Batch<T> {
  readonly began: number;
  places: readonly Place<T>[];
}

const bytesOf = ({ request }: Waiter): number => CALL_BYTES + (request.bodyBytes ?? 0);

/**
 * Holds requests until the read of the change feed (the list of changed database rows) that they wait for has
 * ended, within a memory budget.
 */
export class WaitingRequests<T extends Waiter> {
  readonly #proceed: (waiter: T, waitedMs: number, failure?: unknown) => void;
  readonly #addressOf: (waiter: T) => string;
  readonly #shares = new MemoryShares(BUDGET_BYTES);
  /** The batches that wait for each read of the feed. */
  readonly #waits = new Map<Promise<void>, Set<Batch<T>>>();
  #bytes = 0;
  #stopSweeping: (() => void) | undefined;

  /** `proceed` is called once for each waiter, with a `failure` if it must not run. It MUST NOT throw. */
  constructor(
    proceed: (waiter: T, waitedMs: number, failure?: unknown) => void,
    addressOf: (waiter: T) => string,
  ) {
    this.#proceed = proceed;
    this.#addressOf = addressOf;
  }

  add(waiters: readonly T[], caughtUp: Promise<void>): void {
    const places = waiters.flatMap((waiter) => this.#admit(waiter) ?? []);
    if (places.length === 0) return;
    this.#batchesOf(caughtUp).add({ began: performance.now(), places });
    this.#stopSweeping ??= repeat(SWEEP_MS, () => this.#sweep());
  }

  #admit(waiter: T): Place<T> | undefined {
    const address = this.#addressOf(waiter);
    if (this.#bytes >= MAX_BYTES || this.#shares.isOverShare(address)) {
      this.#proceed(waiter, 0, new StoreError('unavailable', 'too many requests wait for the database'));
      return undefined;
    }
    this.#bytes += bytesOf(waiter);
    return { waiter, free: this.#shares.hold(address, bytesOf(waiter)) };
  }

  #batchesOf(caughtUp: Promise<void>): Set<Batch<T>> {
    return this.#waits.getOrInsertComputed(caughtUp, () => {
      const batches = new Set<Batch<T>>();
      const end = (failure?: unknown): void => {
        this.#waits.delete(caughtUp);
        for (const batch of batches) {
          const waitedMs = this.#dropUnwanted(batch);
          for (const place of batch.places) this.#release(place, waitedMs, failure);
        }
      };
      caughtUp.then(() => end(), end);
      return batches;
    });
  }

  #sweep(): void {
    for (const batches of this.#waits.values())
      for (const batch of batches) {
        this.#dropUnwanted(batch);
        if (batch.places.length === 0) batches.delete(batch);
      }
    if (this.#waits.size > 0) return;
    this.#stopSweeping?.();
    this.#stopSweeping = undefined;
  }

  /**
   * Drops the requests whose clients no longer wait. Returns for how many milliseconds the batch has waited.
   */
  #dropUnwanted(batch: Batch<T>): number {
    const waitedMs = performance.now() - batch.began;
    if (waitedMs < SWEEP_MS) return waitedMs;
    batch.places = batch.places.filter((place) => {
      if (place.waiter.isWanted(waitedMs)) return true;
      this.#release(place, waitedMs, new StoreError('unavailable', 'the client no longer waits'));
      return false;
    });
    return waitedMs;
  }

  #release({ waiter, free }: Place<T>, waitedMs: number, failure: unknown): void {
    free();
    this.#bytes -= bytesOf(waiter);
    this.#proceed(waiter, waitedMs, failure);
  }
}
