/**
 * Keeps a call from reading the objects of a different bucket than the one it was authorized for.
 *
 * The ids of database rows identify a bucket only by its name. During a call, the bucket may be deleted and
 * its name taken by another tenant. So after each read, the bucket is read again, and the call fails with
 * NoSuchBucket unless the bucket still has the same metadata encryption key (`value.key`), which is unique to
 * it. In a high-availability cluster, this check first catches up with the changes of other nodes.
 */

import type { ScanOptions } from '@lockholm/platform/database/contract';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import type { Table } from '@lockholm/platform/database/table';
import type { S3 } from '../dependencies.ts';
import { noSuchBucket } from '../errors.ts';
import { uploadTable } from './multipart/upload-rows.ts';
import { bucketTable, getBucket, objectTable, type StoredBucket } from './rows.ts';
import { contentTables } from './versions/version-rows.ts';

/**
 * The tables whose reads are checked. Parts are omitted: they are found only through their upload, and are
 * deleted after their bucket.
 */
const tablesOfBuckets: ReadonlySet<string> = new Set([...contentTables, uploadTable].map(({ name }) => name));

/**
 * The view of the database for one call. It checks after each read that the pinned buckets were not replaced.
 */
export class PinnedRows implements Rows {
  readonly #rows: Rows;
  readonly #buckets: StoredBucket[] = [];
  readonly #catchUp: S3['catchUp'];

  constructor(rows: Rows, catchUp?: S3['catchUp']) {
    this.#rows = rows;
    this.#catchUp = catchUp;
  }

  /** Registers a bucket against which the call is authorized. */
  pin(bucket: StoredBucket): void {
    this.#buckets.push(bucket);
  }

  /** Reads from the cache only. Returns undefined if the bucket cannot be checked without waiting. */
  peek<T>(table: Table<T>, id: string): Stored<T> | undefined {
    const bucket = this.#bucketOf(table, id);
    if (bucket && this.#catchUp) return undefined;
    if (bucket && this.#rows.peek(bucketTable, bucket.id)?.value.key !== bucket.value.key) return undefined;
    return this.#rows.peek(table, id);
  }

  get<T>(table: Table<T>, id: string): Promise<Stored<T> | undefined> {
    const read = () => this.#recheck(table, id, this.#rows.get(table, id));
    const cached = this.#catchUp && this.#rows.peek(table, id);
    if (cached === undefined) return read();
    // If catching up has evicted the cached row, read it again. It may be older than rows this call has
    // already seen.
    return read().then((found) => (this.#rows.peek(table, id) === cached ? found : read()));
  }

  getTogether<T>(refs: readonly (readonly [Table<T>, string])[]): Promise<readonly Stored<T>[]> {
    return refs.reduce((read, [table, id]) => this.#recheck(table, id, read), this.#rows.getTogether(refs));
  }

  scan<T>(table: Table<T>, prefix: string, options: ScanOptions): Promise<readonly Stored<T>[]> {
    return this.#recheck(table, prefix, this.#rows.scan(table, prefix, options));
  }

  scanPastDamage<T>(table: Table<T>, prefix: string, options: ScanOptions) {
    return this.#recheck(table, prefix, this.#rows.scanPastDamage(table, prefix, options));
  }

  count(table: Table<object>, prefix: string): Promise<number> {
    return this.#recheck(table, prefix, this.#rows.count(table, prefix));
  }

  /** Returns the counts of the bucket's objects, by encryption key. */
  tallies(bucket: string): ReturnType<Rows['tallies']> {
    return this.#recheck(objectTable, `${bucket}/`, this.#rows.tallies(bucket));
  }

  commit(change: RowsChange): Promise<void> {
    return this.#rows.commit(change);
  }

  #bucketOf<T>({ name }: Table<T>, id: string): StoredBucket | undefined {
    if (!tablesOfBuckets.has(name)) return undefined;
    return this.#buckets.find((bucket) => id[bucket.id.length] === '/' && id.startsWith(bucket.id));
  }

  async #recheck<T, Result>(table: Table<T>, id: string, read: Promise<Result>): Promise<Result> {
    const result = await read;
    const bucket = this.#bucketOf(table, id);
    if (bucket && this.#catchUp) await this.#catchUp();
    if (bucket && (await getBucket(this.#rows, bucket.id))?.value.key !== bucket.value.key)
      throw noSuchBucket(bucket.id);
    return result;
  }
}
