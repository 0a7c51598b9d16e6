/** How much is stored in each bucket, and the limits that operators set for accounts. */

import type { AccountId } from '../../../../core/ids.ts';
import { accountTable } from '../../../../platform/auth/accounts.ts';
import type { Rows } from '../../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../../platform/database/scan-all.ts';
import type { Reservation } from '../../content/disk-reserve.ts';
import { quotaExceeded } from '../../errors.ts';
import { partTable, type StoredPart } from '../multipart/upload-rows.ts';
import { bucketsByAccount, objectTable } from '../rows.ts';
import { type StoredVersion, versionTable } from '../versions/version-rows.ts';

export interface Usage {
  readonly objects: number;
  /** The size of their contents before encryption. */
  readonly bytes: number;
}

export interface BucketUsage {
  readonly current: Usage;
  readonly older: Usage;
  /** Parts of uploads that are not complete. */
  readonly parts: Usage;
}

/** Adds up the objects, older versions and parts of a bucket by scanning all their rows. */
export async function measureBucket(rows: Rows, bucket: string): Promise<BucketUsage> {
  const all = `${bucket}/`;
  return {
    current: await sum(scanAll(rows, objectTable, all)),
    older: await sum(scanAll(rows, versionTable, all)),
    parts: await sum(scanAll(rows, partTable, all)),
  };
}

async function sum(rows: AsyncIterable<StoredVersion | StoredPart>): Promise<Usage> {
  let [objects, bytes] = [0, 0];
  for await (const { value } of rows) {
    if (!('size' in value)) continue;
    objects += 1;
    bytes += value.size;
  }
  return { objects, bytes };
}

/** Returns the bytes that count towards the account's limit. */
export const bytesOf = ({ current, older, parts }: BucketUsage): number =>
  current.bytes + older.bytes + parts.bytes;

/** Yields the names of an account's buckets. */
export async function* bucketsOf(rows: Rows, account: AccountId): AsyncGenerator<string> {
  for await (const { id } of scanAll(rows, bucketsByAccount, `${account}/`))
    yield id.slice(account.length + 1);
}

/** Returns a name that no bucket can have. */
export const elsewhere = (account: string): string => `:${account}`;

const UNLIMITED: Reservation = { grow: () => undefined, [Symbol.dispose]: () => undefined };

/** The state that the uploads of one account share. */
interface AccountTally {
  readonly buckets: Set<string>;
  /** Bytes that have arrived and are not committed yet. */
  reserved: number;
}

/** The cached usage of a bucket. */
interface Measured {
  bytes: number;
  /** Bytes added since the current measurement began. */
  added: number;
  /** The earliest time for another measurement, on the clock of `performance.now()`. */
  refreshAt: number;
  work: Promise<void> | undefined;
}

/**
 * The pause between measurements of a bucket is at least this, and at least PAUSE_FACTOR times the last one's duration.
 */
const MIN_PAUSE_MS = 5_000;
const PAUSE_FACTOR = 20;

/**
 * Refuses writes that would take an account over its limit. The account's buckets are measured once and then tracked
 * incrementally. They are measured again before a refusal, because the running total may be too high. If other
 * nodes write too, it may also be too low, so any write measures again once the pause has passed.
 */
export class StorageLimits {
  readonly #rows: Rows;
  readonly #isShared: boolean;
  readonly #buckets = new Map<string, Measured>();
  readonly #accounts = new Map<AccountId, AccountTally>();

  /** Returns the bytes that an account has outside S3. They count like a bucket with the name `elsewhere(account)`. */
  measureElsewhere = async (_account: string): Promise<number> => 0;

  constructor(rows: Rows, isShared = false) {
    this.#rows = rows;
    this.#isShared = isShared;
  }

  /**
   * Returns an empty reservation, whose bytes count as stored until it is disposed of. Rejects with QuotaExceeded if
   * the declared `length` does not fit now.
   */
  async reserve(
    { value: { account } }: { readonly value: { readonly account: AccountId } },
    length: number,
  ): Promise<Reservation> {
    const limit = await this.#limitOf(account);
    if (limit === undefined) return UNLIMITED;
    const tally = this.#accounts.get(account) ?? { buckets: new Set(), reserved: 0 };
    this.#accounts.set(account, tally);
    const fits = (bytes: number): boolean => this.#used(tally) + bytes <= limit;
    await this.#measureAll(account, tally, this.#isShared);
    if (!fits(length)) await this.#measureAll(account, tally, true);
    if (!fits(length)) throw quotaExceeded(limit);

    let held = 0;
    const take = (bytes: number): undefined => {
      held += bytes;
      tally.reserved += bytes;
    };
    const retry = async (bytes: number): Promise<void> => {
      await this.#measureAll(account, tally, true);
      if (fits(bytes)) return take(bytes);
      // Release at once, so that uploads that reach the limit together do not all fail.
      take(-held);
      throw quotaExceeded(limit);
    };
    return {
      grow: (bytes) => (fits(bytes) ? take(bytes) : retry(bytes)),
      [Symbol.dispose]: () => take(-held),
    };
  }

  /** Adds `bytes`, which may be negative, to the bucket's total. Call it after each commit that changes usage. */
  changed(bucket: string, bytes: number): void {
    const known = this.#buckets.get(bucket);
    if (known === undefined) return;
    known.bytes += bytes;
    known.added += Math.max(0, bytes);
  }

  async #limitOf(account: AccountId): Promise<number | undefined> {
    const row = this.#rows.peek(accountTable, account) ?? (await this.#rows.get(accountTable, account));
    return row?.value.storageLimit;
  }

  /** If the measurement of a bucket has failed, nothing fits until it is measured again. */
  #used({ buckets, reserved }: AccountTally): number {
    let bytes = reserved;
    for (const bucket of buckets) bytes += this.#buckets.get(bucket)?.bytes ?? Number.POSITIVE_INFINITY;
    return bytes;
  }

  /** Updates the account's buckets. It keeps those that a concurrent call adds, because they may be newer than the scan. */
  async #measureAll(account: AccountId, { buckets }: AccountTally, refresh: boolean): Promise<void> {
    const known = [...buckets];
    const found = new Set(await Array.fromAsync(bucketsOf(this.#rows, account))).add(elsewhere(account));
    for (const bucket of known) if (!found.has(bucket)) buckets.delete(bucket);
    for (const bucket of found) {
      await this.#measure(bucket, refresh);
      buckets.add(bucket);
    }
  }

  async #measure(bucket: string, refresh: boolean): Promise<void> {
    const known = this.#buckets.get(bucket);
    if (known !== undefined && known.work === undefined && !(refresh && performance.now() >= known.refreshAt))
      return;
    const measured = known ?? { bytes: 0, added: 0, refreshAt: 0, work: undefined };
    this.#buckets.set(bucket, measured);
    measured.work ??= this.#count(bucket, measured).finally(() => {
      measured.work = undefined;
    });
    await measured.work;
  }

  /** Objects that are deleted meanwhile may be counted, but none is missed. */
  async #count(bucket: string, measured: Measured): Promise<void> {
    const begun = performance.now();
    const isBucket = !bucket.startsWith(elsewhere(''));
    measured.added = 0;
    try {
      const bytes = isBucket
        ? bytesOf(await measureBucket(this.#rows, bucket))
        : await this.measureElsewhere(bucket.slice(1));
      measured.bytes = bytes + measured.added;
    } catch (error) {
      this.#buckets.delete(bucket);
      throw error;
    }
    const ended = performance.now();
    // Deletions elsewhere are not reported, so that usage is measured again before every refusal.
    if (isBucket) measured.refreshAt = ended + Math.max(MIN_PAUSE_MS, PAUSE_FACTOR * (ended - begun));
  }
}
