/** Monitors the bucket that has the content. On the leader, it also deletes unused content. */

import { DAY_MS } from '../../../../../base/clock.ts';
import { messageOf } from '../../../../../base/errors.ts';
import type { Term } from '../../../../../base/scheduling/term.ts';
import { BucketError } from '../../../../platform/bucket/errors.ts';
import { StoreError } from '../../../../platform/database/contract.ts';
import { outsideTerm } from '../../../../platform/database/leader.ts';
import type { Platform } from '../../../../platform/service/platform.ts';
import { collectUnused } from '../../content/bucket/bucket-store.ts';
import type { ContentBucket } from '../../content/bucket/content-bucket.ts';
import { getClaim, type Ownership } from '../../content/bucket/ownership.ts';

const PROBE_EVERY_MS = 10_000;
const COLLECT_EVERY_MS = 3_600_000;
/** A collection that the backup has held up is repeated after this time. */
const RETRY_COLLECTION_MS = 30_000;

export type UpkeepParts = Pick<Platform, 'rows' | 'clock' | 'guard' | 'log' | 'backup' | 'live'>;

/** Its memory holds only what monitoring shows. Each deletion is decided by rows and by the marker. */
export class BucketUpkeep {
  /** Why the last probe or collection failed. */
  failure: string | undefined;
  /** The URL, if the marker is missing or shows that a copy has used the prefix. */
  dispute: string | undefined;
  readonly #bucket: ContentBucket;
  readonly #parts: UpkeepParts;
  readonly #ownership: Ownership;
  #timer: NodeJS.Timeout | undefined;
  #work: Promise<void> = Promise.resolve();
  #nextCollection = 0;
  #term: Term | undefined;
  #isStopped = false;

  constructor(bucket: ContentBucket, ownership: Ownership, parts: UpkeepParts) {
    this.#bucket = bucket;
    this.#parts = parts;
    this.#ownership = ownership;
  }

  /** Resolves after the first round. */
  start(): Promise<void> {
    this.#work = this.#work.then(async () => {
      await this.#round();
      clearTimeout(this.#timer);
      if (!this.#isStopped) this.#timer = setTimeout(() => void this.start(), PROBE_EVERY_MS).unref();
    });
    return this.#work;
  }

  /** Lets the rounds delete, and starts one now. Returns a function that ends that. */
  lead(term: Term): () => void {
    this.#term = term;
    this.#nextCollection = 0;
    // The timer of the rounds outlasts the term.
    void outsideTerm(() => this.start());
    return () => {
      this.#term = undefined;
    };
  }

  /** The caller MUST close the bucket meanwhile, or this waits for the retries of an outage. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    await this.#work;
  }

  /** See `Ownership.takeOver`. */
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
      // The next collection writes the marker, which shows whether the store takes writes again.
      this.#nextCollection = 0;
      // The upkeep needs the database too, and the bucket must not be blamed for its outage.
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

  /** Keeps probing meanwhile, because the backups may be waiting for this very store. */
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
    // A copy that was off for weeks must not find its grace period over, so the time stands still after a
    // jump.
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
