/** Lists all versions in a bucket: keys in UTF-8 byte order, and the versions of each key newest first. */

import type { Stored } from '@lockholm/platform/database/rows-contract';
import type { Table } from '@lockholm/platform/database/table';
import { LAST } from '../listing.ts';
import { getObject, type ObjectRow, objectTable, type VersionRows } from '../rows.ts';
import { newestVersion } from './find-version.ts';
import {
  keyOfVersion,
  nullVersion,
  orderOf,
  type StoredVersion,
  type VersionRow,
  versionAt,
  versionsOf,
  versionsWithPrefix,
  versionTable,
} from './version-rows.ts';

export interface ReadVersion {
  readonly key: string;
  readonly row: StoredVersion;
  readonly isLatest: boolean;
}

export interface VersionReaderOptions {
  readonly bucket: string;
  readonly prefix?: string;
  /** The listing starts after this key. */
  readonly after?: string;
  /**
   * If set, the listing also includes the versions of `after` that have a lower sequence number than this,
   * and so are older.
   */
  readonly order?: number | undefined;
  /** The number of rows per read. */
  readonly page?: number;
}

const PAGE = 1000;

/** The key whose versions are being returned. */
interface Group {
  readonly key: string;
  /** The version that was returned last. */
  newer: VersionRow | undefined;
  /** The current version and the `null` version, while they are still to be returned. */
  current: StoredVersion | undefined;
  nullRow: StoredVersion | undefined;
  /** Whether the latest version was on an earlier page. */
  readonly isContinued: boolean;
}

/**
 * Merges the database tables `object` (current versions) and `object-version` (all others) into one sorted
 * sequence.
 */
export class VersionReader {
  readonly #bucket: string;
  readonly #objects: Cursor<ObjectRow>;
  readonly #older: Cursor<VersionRow>;
  #group: Group | undefined;

  private constructor(rows: VersionRows, options: VersionReaderOptions) {
    const { bucket, prefix = '', after = '', order, page = PAGE } = options;
    this.#bucket = bucket;
    const start = `${bucket}/`;
    const object = after === '' ? undefined : start + after;
    const older =
      order === undefined ? versionsWithPrefix(bucket, after) + AFTER_KEY : versionAt(bucket, after, order);
    this.#objects = new Cursor(rows, objectTable, start + prefix, object, page);
    const ofPrefix = versionsWithPrefix(bucket, prefix);
    this.#older = new Cursor(rows, versionTable, ofPrefix, after === '' ? undefined : older, page);
  }

  static async open(rows: VersionRows, options: VersionReaderOptions): Promise<VersionReader> {
    const { prefix = '', after = '', order } = options;
    const reader = new VersionReader(rows, options);
    if (order !== undefined && after.startsWith(prefix)) await reader.#resumeKey(rows, after, order);
    return reader;
  }

  /**
   * Resumes a key's versions below `order`. If the newer versions have been deleted, the next one is now the
   * latest.
   */
  async #resumeKey(rows: VersionRows, key: string, order: number): Promise<void> {
    // The current version is read last, so that a version that becomes current meanwhile is not missed.
    await this.#older.peek();
    const older = await newestVersion(this.#bucket, key, rows);
    const current = await getObject(rows, this.#bucket, key);
    const unlisted = (row: StoredVersion | undefined) =>
      row && orderOf(row.value) < order ? row : undefined;
    this.#group = {
      key,
      newer: undefined,
      current: unlisted(current),
      nullRow: unlisted(older.nullVersion),
      isContinued: unlisted(current ?? older.newest) === undefined,
    };
  }

  /** Returns the next version, or undefined at the end. */
  async next(): Promise<ReadVersion | undefined> {
    for (;;) {
      const group = this.#group ?? (await this.#nextKey());
      if (group === undefined) return undefined;
      this.#group = group;
      const row = await this.#nextOf(group);
      if (row === undefined) {
        this.#group = undefined;
        continue;
      }
      const { key, newer, isContinued } = group;
      // A version appears twice if it moved between the two tables while they were read.
      if (newer !== undefined && orderOf(row.value) >= orderOf(newer)) continue;
      group.newer = row.value;
      return { key, row, isLatest: newer === undefined && !isContinued };
    }
  }

  /** Skips all keys that begin with `prefix`. */
  skip(prefix: string): void {
    this.#group = undefined;
    this.#objects.skip(`${this.#bucket}/${prefix}`);
    this.#older.skip(versionsWithPrefix(this.#bucket, prefix));
  }

  async #nextKey(): Promise<Group | undefined> {
    const object = await this.#objects.peek();
    const older = await this.#older.peek();
    const keys = [
      ...(object ? [object.id.slice(this.#bucket.length + 1)] : []),
      ...(older ? [keyOfVersion(this.#bucket, older.id)] : []),
    ].sort(compareUtf8);
    const [key] = keys;
    if (key === undefined) return undefined;
    const current = object?.id === `${this.#bucket}/${key}` ? object : undefined;
    if (current !== undefined) this.#objects.take();
    return { key, newer: undefined, current, nullRow: undefined, isContinued: false };
  }

  async #nextOf(group: Group): Promise<StoredVersion | undefined> {
    const { key, current } = group;
    group.current = undefined;
    if (current !== undefined) return current;
    let older = await this.#olderOf(key);
    if (older?.id === nullVersion(this.#bucket, key)) {
      this.#older.take();
      group.nullRow = older;
      older = await this.#olderOf(key);
    }
    const { nullRow } = group;
    if (nullRow !== undefined && (older === undefined || orderOf(nullRow.value) > orderOf(older.value))) {
      group.nullRow = undefined;
      return nullRow;
    }
    if (older !== undefined) this.#older.take();
    return older;
  }

  async #olderOf(key: string): Promise<StoredVersion | undefined> {
    const older = await this.#older.peek();
    return older?.id.startsWith(versionsOf(this.#bucket, key)) ? older : undefined;
  }
}

/** Sorts after the ids of all versions of a key, and before those of later keys. */
const AFTER_KEY = `\u0001\u0001${LAST}`;

const compareUtf8 = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

/** The rows of one table, read a page at a time. */
class Cursor<Row> {
  readonly #rows: VersionRows;
  readonly #table: Table<Row>;
  readonly #prefix: string;
  readonly #limit: number;
  #after: string | undefined;
  #page: readonly Stored<Row>[] = [];
  #at = 0;
  #isLast = false;

  constructor(
    rows: VersionRows,
    table: Table<Row>,
    prefix: string,
    after: string | undefined,
    limit: number,
  ) {
    this.#rows = rows;
    this.#table = table;
    this.#prefix = prefix;
    this.#after = after;
    this.#limit = limit;
  }

  async peek(): Promise<Stored<Row> | undefined> {
    if (this.#at === this.#page.length && !this.#isLast) {
      const options = { limit: this.#limit, ...(this.#after !== undefined && { after: this.#after }) };
      this.#page = await this.#rows.scan(this.#table, this.#prefix, options);
      this.#at = 0;
      this.#after = this.#page.at(-1)?.id;
      this.#isLast = this.#page.length < this.#limit;
    }
    return this.#page[this.#at];
  }

  take(): void {
    this.#at += 1;
  }

  skip(prefix: string): void {
    while (this.#page[this.#at]?.id.startsWith(prefix)) this.#at += 1;
    const end = prefix + LAST;
    if (this.#at === this.#page.length && compareUtf8(this.#after ?? '', end) < 0) this.#after = end;
  }
}
