/**
 * Monitors the external bucket that holds object content: whether it is reachable, and whether this server,
 * and not a clone of it, still owns it (content/bucket/ownership.ts). On the leader, it also runs the hourly
 * garbage collection of unused content.
 */

import { DAY_MS } from '@lockholm/base/clock';
import { messageOf } from '@lockholm/base/errors';
import type { Term } from '@lockholm/base/scheduling/term';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { StoreError } from '@lockholm/platform/database/contract';
import { outsideTerm } from '@lockholm/platform/database/leader';
import type { Platform } from '@lockholm/platform/service/platform';
import { collectUnused } from '../../content/bucket/bucket-store.ts';
import type { ContentBucket } from '../../content/bucket/content-bucket.ts';
import { getClaim, type Ownership } from '../../content/bucket/ownership.ts';

const PROBE_EVERY_MS = 10_000;
const COLLECT_EVERY_MS = 3_600_000;
/** The delay before a collection is retried if the backup did not allow deletions yet. */
const RETRY_COLLECTION_MS = 30_000;

export type BucketMaintenanceParts = Pick<Platform, 'rows' | 'clock' | 'guard' | 'log' | 'backup' | 'live'>;

/**
 * Runs a probe or a garbage collection every few seconds. The public fields are only for monitoring:
 * deletions depend only on the database and on the ownership marker, an object in the bucket that names its
 * owner.
 */
export class BucketMaintenance {
  /** Why the last probe or collection failed. */
  failure: string | undefined;
  /**
   * The bucket's URL, if the ownership marker is missing or shows that a clone of this server has used the
   * prefix.
   */
  dispute: string | undefined;
  readonly #bucket: ContentBucket;
  readonly #parts: BucketMaintenanceParts;
  readonly #ownership: Ownership;
  #timer: NodeJS.Timeout | undefined;
  #work: Promise<void> = Promise.resolve();
  #nextCollection = 0;
  #term: Term | undefined;
  #isStopped = false;

  constructor(bucket: ContentBucket, ownership: Ownership, parts: BucketMaintenanceParts) {
    this.#bucket = bucket;
    this.#parts = parts;
    this.#ownership = ownership;
  }

  /** Starts the periodic rounds, and resolves after the first. */
  start(): Promise<void> {
    this.#work = this.#work.then(async () => {
      await this.#round();
      clearTimeout(this.#timer);
      if (!this.#isStopped) this.#timer = setTimeout(() => void this.start(), PROBE_EVERY_MS).unref();
    });
    return this.#work;
  }

  /**
   * Enables garbage collection for as long as this node is the leader (its `term`), and starts a round.
   * Returns a function that disables the collection again.
   */
  lead(term: Term): () => void {
    this.#term = term;
    this.#nextCollection = 0;
    // The rounds continue after the term ends, so start their timer outside the term's asynchronous context.
    void outsideTerm(() => this.start());
    return () => {
      this.#term = undefined;
    };
  }

  /**
   * Stops the rounds. The caller MUST close the bucket concurrently, or this call waits for any pending
   * retries.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    await this.#work;
  }

  /**
   * Ends a dispute with a clone in favour of this server, so that garbage collection resumes. Rejects with
   * BucketError if the marker names another server.
   */
  takeOver(): Promise<void> {
    const done = this.#work.then(async () => {
      await this.#ownership.takeOver(this.#parts.clock.now());
      this.dispute = undefined;
      this.#nextCollection = 0;
    });
    this.#work = done.catch(() => undefined);
    return done;
  }

  async #round(): Promise<void> {
    const { backup, log } = this.#parts;
    const isDue = performance.now() >= this.#nextCollection;
    const term = this.#term;
    try {
      if (isDue && term && !backup.isDrill()) await term.run(() => this.#collect(term));
      else await this.#verify();
      this.failure = undefined;
    } catch (error) {
      // Collect in the next round. A collection writes the marker, which shows whether the bucket accepts
      // writes again.
      this.#nextCollection = 0;
      // Do not report a database outage as a failure of the bucket.
      if (this.#isStopped || (error instanceof StoreError && error.code === 'unavailable')) return;
      if (this.failure === undefined) log.error('the upkeep of the object bucket failed', { error });
      this.failure = error instanceof BucketError ? error.message : `its upkeep failed: ${messageOf(error)}`;
    }
  }

  async #verify(check = this.#ownership.verify()): Promise<boolean> {
    const isOwn = await check;
    this.dispute = isOwn ? undefined : this.#bucket.client.url;
    return isOwn;
  }

  /**
   * Waits until the backup no longer needs the unused content, and returns whether it may be deleted. Probing
   * continues meanwhile, because the backup may itself be waiting for this bucket.
   */
  async #waitForBackups(): Promise<boolean> {
    const copied = this.#parts.backup.mayRemove();
    for (;;) {
      const { promise: tick, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, PROBE_EVERY_MS);
      const answer = await Promise.race([copied, tick]).finally(() => clearTimeout(timer));
      if (typeof answer === 'boolean') return answer;
      if (this.#isStopped || !(await this.#verify())) return false;
      this.failure = undefined;
    }
  }

  async #collect({ signal }: Term): Promise<void> {
    const { rows, clock, guard, live } = this.#parts;
    this.#nextCollection = performance.now() + COLLECT_EVERY_MS;
    if (!(await this.#verify(this.#ownership.renew(clock.now())))) return;
    // Use the trusted time, which stops after a clock jump. Otherwise a clone that was switched off for weeks
    // would find the grace period over.
    const now = await guard.trustedTime(clock.now());
    const graceMs = live.current.objectsGraceDays * DAY_MS;
    const settled = (await getClaim(rows))?.value.settled ?? 0;
    const mayDelete = async () => {
      if (await this.#waitForBackups()) return !this.#isStopped && !signal.aborted && this.#verify();
      this.#nextCollection = performance.now() + RETRY_COLLECTION_MS;
      return false;
    };
    await collectUnused({ bucket: this.#bucket, rows, now, graceMs, settled, mayDelete });
  }
}
