/**
 * Lists a bucket's keys in UTF-8 byte order. Keys that are equal up to a delimiter are rolled up into one
 * common prefix, and the scan skips the rest of them.
 *
 * An object whose database row is damaged is listed too. If it were omitted, `aws s3 sync --delete` would
 * delete the client's good copy.
 */

import type { DamagedRow } from '@lockholm/platform/database/damage';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import type { Table } from '@lockholm/platform/database/table';
import { type ObjectRow, objectTable } from './rows.ts';

export interface ListRequest {
  readonly prefix: string;
  /** Empty if the request has no delimiter. */
  readonly delimiter: string;
  /** The listing starts after this key or common prefix, or at the beginning if it is empty. */
  readonly after: string;
  /** The maximum number of keys and common prefixes together. */
  readonly max: number;
}

interface Listed<Row> {
  readonly key: string;
  /** Undefined for a common prefix. */
  readonly row: Stored<Row> | DamagedRow | undefined;
}

export interface Listing<Row = ObjectRow> {
  readonly entries: readonly Listed<Row>[];
  readonly truncated: boolean;
}

/** The maximum number of rows per read. It is lower with a delimiter, because many rows may be skipped. */
const PAGE = 1000;
const PAGE_OF_PREFIXES = 50;
/**
 * The highest code point. `prefix + LAST` sorts after all keys with that prefix, unless they continue with
 * LAST.
 */
export const LAST = '\u{10ffff}';

/** The characters that are slow to escape in XML or in a URL. */
const ESCAPED = /[^ #$%+-;=?-\ufffd]/g;
const MAX_ESCAPED = 50_000;

/**
 * Limits the size of a page. It ends the page early if escaping the keys would block the event loop for too
 * long. Clients accept that, because S3 may also return fewer keys than requested.
 */
export class PageSize {
  #entries: number;
  #escaped = 0;

  constructor(max: number) {
    this.#entries = max;
  }

  /** Counts a key or common prefix, and returns whether it fits the page. */
  admit(key: string): boolean {
    this.#escaped += key.match(ESCAPED)?.length ?? 0;
    return this.#entries-- > 0 && this.#escaped <= MAX_ESCAPED;
  }
}

/** Returns one page of the current objects of a bucket. */
export const listObjects = (rows: Rows, bucket: string, question: ListRequest): Promise<Listing> =>
  listRows(rows, { table: objectTable, bucket, keyOf: (name) => name }, question);

/**
 * The rows of a bucket in one table. `keyOf` extracts the key from the part of a row id after `<bucket>/`.
 */
interface Listable<Row> {
  readonly table: Table<Row>;
  readonly bucket: string;
  keyOf(name: string): string;
}

/** Returns one page of rows and common prefixes. The `key` of a row's entry is its id without `<bucket>/`. */
export async function listRows<Row>(
  rows: Rows,
  { table, bucket, keyOf }: Listable<Row>,
  question: ListRequest,
): Promise<Listing<Row>> {
  if (question.max === 0) return { entries: [], truncated: false };
  const idPrefix = `${bucket}/`;
  const page = new PageBuilder<Row>(question, idPrefix, keyOf);
  for (;;) {
    const scan = page.nextScan();
    const batch = await rows.scanPastDamage(table, idPrefix + question.prefix, scan);
    const truncated = !page.admit(batch);
    if (truncated || batch.length < scan.limit) return { entries: page.entries, truncated };
  }
}

/** Collects the entries of one page from successive scans, and tracks where the next scan starts. */
class PageBuilder<Row> {
  readonly entries: Listed<Row>[] = [];
  readonly #request: ListRequest;
  /** `<bucket>/`, with which all row ids of the bucket begin. */
  readonly #idPrefix: string;
  readonly #keyOf: Listable<Row>['keyOf'];
  readonly #size: PageSize;
  /** The next scan starts after this position, or at the beginning if it is empty. */
  #position: string;

  constructor(request: ListRequest, idPrefix: string, keyOf: Listable<Row>['keyOf']) {
    this.#request = request;
    this.#idPrefix = idPrefix;
    this.#keyOf = keyOf;
    this.#size = new PageSize(request.max);
    this.#position = startAfter(request);
  }

  /** Returns the options of the next scan. One row more than fits shows that the page is truncated. */
  nextScan(): { readonly limit: number; readonly after?: string } {
    const { delimiter, max } = this.#request;
    const limit = Math.min(PAGE, delimiter === '' ? max - this.entries.length + 1 : PAGE_OF_PREFIXES);
    return this.#position === '' ? { limit } : { limit, after: this.#idPrefix + this.#position };
  }

  /** Adds the entries for the rows of one scan, and returns whether all of them fit the page. */
  admit(batch: readonly (Stored<Row> | DamagedRow)[]): boolean {
    const { prefix, delimiter } = this.#request;
    for (const row of batch) {
      const key = row.id.slice(this.#idPrefix.length);
      const common = commonPrefix(this.#keyOf(key), prefix, delimiter);
      this.#position = positionAfter(key, common);
      if (common !== undefined && this.#isListed(common)) continue;
      if (!this.#size.admit(common ?? key)) return false;
      this.entries.push(common === undefined ? { key, row } : { key: common, row: undefined });
      // Skip the rest of the batch if all of it has the same common prefix.
      if (common !== undefined && batch.at(-1)?.id.startsWith(this.#idPrefix + common)) break;
    }
    return true;
  }

  /** Whether a common prefix is already on this page, or ended the previous page. */
  #isListed(common: string): boolean {
    return this.entries.at(-1)?.key === common || common === this.#request.after;
  }
}

/**
 * Returns the scan position after a key and the other keys with its common prefix. The position must never
 * move back, or the same rows would be read forever.
 */
function positionAfter(key: string, common: string | undefined): string {
  return common === undefined || key.startsWith(common + LAST) ? key : common + LAST;
}

/**
 * Returns the first scan position. If the last page ended with a common prefix, all keys with that prefix are
 * skipped.
 */
function startAfter({ after, prefix, delimiter }: ListRequest): string {
  return commonPrefix(after, prefix, delimiter) === after && after !== '' ? after + LAST : after;
}

/** Returns the key up to and including the first delimiter after `prefix`, or undefined if there is none. */
export function commonPrefix(key: string, prefix: string, delimiter: string): string | undefined {
  if (delimiter === '' || !key.startsWith(prefix)) return undefined;
  const end = key.indexOf(delimiter, prefix.length);
  return end === -1 ? undefined : key.slice(0, end + delimiter.length);
}
