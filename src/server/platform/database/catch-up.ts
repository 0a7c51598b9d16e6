/** Makes whatever any node has acknowledged hold on this one, by reading the change feed before each call. */
import { setTimeout as delay } from 'node:timers/promises';
import { messageOf } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { repeat } from '../../../base/scheduling/repeat.ts';
import { DATABASE_WAIT_MS, StoreError } from './contract.ts';
import type { FrontRows } from './rows-contract.ts';

export const DATABASE_SILENT = 'the database does not answer';
const IDLE_MS = 1000;
const RETRY_MS = 250;

export class CatchUp {
  readonly #rows: Pick<FrontRows, 'refresh'>;
  readonly #log: Pick<Log, 'error' | 'info'>;
  readonly #stopIdleRuns = repeat(IDLE_MS, () => this.run().catch(() => undefined));
  #isFailing = false;
  #isStopped = false;

  /** Also catches up every second until `stop`, so that an idle node reports an outage and its end. */
  constructor(rows: Pick<FrontRows, 'refresh'>, log: Pick<Log, 'error' | 'info'>) {
    this.#rows = rows;
    this.#log = log;
  }

  /** Why calls fail, or undefined. Any client may read it, so the cause is only logged. */
  get problem(): string | undefined {
    return this.#isFailing ? DATABASE_SILENT : undefined;
  }

  /**
   * Resolves when the cache reflects every commit that was acknowledged before this call. Rejects with
   * StoreError `unavailable` after five seconds.
   */
  readonly run = (): Promise<void> =>
    new Promise((resolve, reject) => {
      let cause: unknown = 'no answer';
      let isLate = false;
      const timer = setTimeout(() => {
        isLate = true;
        const error = new StoreError('unavailable', `the change feed cannot be read: ${messageOf(cause)}`);
        this.#report(error);
        reject(error);
      }, DATABASE_WAIT_MS).unref();
      const succeed = (): void => {
        clearTimeout(timer);
        this.#report(undefined);
        resolve();
      };
      const attempt = (): Promise<void> =>
        this.#rows.refresh().then(succeed, async (error: unknown) => {
          cause = error;
          await delay(RETRY_MS);
          if (!isLate && !this.#isStopped) void attempt();
        });
      void attempt();
    });

  stop(): void {
    this.#isStopped = true;
    this.#stopIdleRuns();
  }

  #report(error: StoreError | undefined): void {
    if (this.#isStopped || this.#isFailing === (error !== undefined)) return;
    this.#isFailing = error !== undefined;
    if (error === undefined) this.#log.info('the database answers again');
    else this.#log.error('the database does not answer, so calls fail', { reason: error.message });
  }
}
