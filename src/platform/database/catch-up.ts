/**
 * Keeps a node's cache of database rows consistent with the other nodes of a cluster. Before each API call,
 * the node reads the database's change feed (the list of changed rows), so the call sees every change that
 * any node has acknowledged.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '@lockholm/base/errors';
import type { Log } from '@lockholm/base/log';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { DATABASE_WAIT_MS, StoreError } from './contract.ts';
import type { ApiProcessRows } from './rows-contract.ts';

export const DATABASE_SILENT = 'the database does not answer';
const IDLE_MS = 1000;
const RETRY_MS = 250;
/** After this long without an answer, other nodes should get the calls if they can serve them. */
const WAITING_MS = 2000;
/**
 * Callers of the same read share a deadline if they arrive within this time, which limits the number of
 * timers.
 */
const SHARED_MS = 500;

interface Wait {
  readonly reading: Promise<void>;
  readonly began: number;
  readonly result: Promise<void>;
}

/**
 * Runs the reads of the change feed, which concurrent calls share, and tracks whether the database is
 * responding.
 */
export class CatchUp {
  readonly #read: () => Promise<void>;
  readonly #log: Pick<Log, 'error' | 'info'>;
  readonly #waitMs: () => number;
  readonly #stopIdleRuns = repeat(IDLE_MS, () => this.run().catch(() => undefined));
  #lastWait: Wait | undefined;
  /** When the first wait since the database's last reply began, by `performance.now`. */
  #unansweredSince: number | undefined;
  #isFailing = false;
  #isStopped = false;

  /** Also catches up every second until `stop`, so that an idle node reports an outage and its end. */
  constructor(rows: Pick<ApiProcessRows, 'refresh'>, log: Pick<Log, 'error' | 'info'>, waitMs: () => number) {
    this.#read = coalesceRuns(() => rows.refresh());
    this.#log = log;
    this.#waitMs = waitMs;
  }

  /**
   * Why calls fail, or undefined. Any client can read this text, so the detailed cause goes only to the
   * server log.
   */
  get problem(): string | undefined {
    return this.#isFailing ? DATABASE_SILENT : undefined;
  }

  /** Whether calls are waiting for the database. They may still succeed. */
  get isWaiting(): boolean {
    return this.#unansweredSince !== undefined && performance.now() - this.#unansweredSince >= WAITING_MS;
  }

  /**
   * Resolves when the cache reflects every commit that was acknowledged before this call. Rejects with
   * StoreError `unavailable` after `waitMs`, or after five seconds if the reads are refused.
   */
  readonly run = (): Promise<void> => {
    const reading = this.#read();
    const began = performance.now();
    this.#unansweredSince ??= began;
    if (this.#lastWait?.reading !== reading || began - this.#lastWait.began >= SHARED_MS)
      this.#lastWait = { reading, began, result: this.#wait(reading, began) };
    return this.#lastWait.result;
  };

  stop(): void {
    this.#isStopped = true;
    this.#stopIdleRuns();
  }

  #wait(first: Promise<void>, began: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let cause: unknown = 'no answer';
    let hasFailed = false;
    const fail = (): void => {
      clearTimeout(timer);
      hasFailed = true;
      const error = new StoreError('unavailable', `the change feed cannot be read: ${messageOf(cause)}`);
      this.#report(error);
      reject(error);
    };
    const succeed = (): void => {
      clearTimeout(timer);
      this.#unansweredSince = undefined;
      this.#report(undefined);
      resolve();
    };
    // The connection pool already retries during an outage, so a failed read was either refused or has timed
    // out.
    const retry = async (error: unknown): Promise<void> => {
      cause = error;
      await delay(RETRY_MS);
      if (hasFailed) return;
      if (this.#isStopped || performance.now() - began >= DATABASE_WAIT_MS) fail();
      else this.#read().then(succeed, retry);
    };
    const timer = setTimeout(fail, this.#waitMs()).unref();
    first.then(succeed, retry);
    return promise;
  }

  #report(error: StoreError | undefined): void {
    if (this.#isStopped || this.#isFailing === (error !== undefined)) return;
    this.#isFailing = error !== undefined;
    if (error === undefined) this.#log.info('the database answers again');
    else this.#log.error('the database does not answer, so calls fail', { reason: error.message });
  }
}
