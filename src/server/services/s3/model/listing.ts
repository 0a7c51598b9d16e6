/**
 * Lists a bucket's keys in UTF-8 byte order. Keys that are equal up to a delimiter are rolled up into one
 * common prefix, and the scan skips the rest of them.
 *
 * An object whose database row is damaged is listed too. If it were omitted, `aws s3 sync --delete` would
 * delete the client's good copy.
 */

import type { DamagedRow } from '../../../platform/database/damage.ts';
import type { Rows, Stored } from '../../../platform/database/rows-contract.ts';
import type { Table } from '../../../platform/database/table.ts';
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
  const { prefix, delimiter, max } = question;
  if (max === 0) return { entries: [], truncated: false };
  const start = `${bucket}/`;
  const entries: Listed<Row>[] = [];
  const size = new PageSize(max);
  let after = startAfter(question);
  for (;;) {
    const limit = Math.min(PAGE, delimiter === '' ? max - entries.length + 1 : PAGE_OF_PREFIXES);
    const options = { limit, ...(after !== '' && { after: start + after }) };
    const page = await rows.scanPastDamage(table, start + prefix, options);
    for (const row of page) {
      const key = row.id.slice(start.length);
      const common = commonPrefix(keyOf(key), prefix, delimiter);
      // The position must never move back, or the same page would be read forever.
      after = common === undefined || key.startsWith(common + LAST) ? key : common + LAST;
      const isShown = common !== undefined && (entries.at(-1)?.key === common || common === question.after);
      if (isShown) continue;
      if (!size.admit(common ?? key)) return { entries, truncated: true };
      entries.push(common === undefined ? { key, row } : { key: common, row: undefined });
      // Skip the rest of the page if all of it has the same common prefix.
      if (common !== undefined && page.at(-1)?.id.startsWith(start + common)) break;
    }
    if (page.length < limit) return { entries, truncated: false };
  }
}

/**
 * Returns the scan position. If the last page ended with a common prefix, all keys with that prefix are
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
