/**
 * Helpers that iterate over all database rows whose ids have a prefix, page by page. They differ in how they
 * handle a damaged row, or a row that is *refused* because it contradicts the audit log.
 */

import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { ScanOptions } from './contract.ts';
import { type DamagedRow, ignoreDamage, isDamaged } from './damage.ts';
import type { Rows, Stored } from './rows-contract.ts';
import type { Table } from './table.ts';

const PAGE = 500;

/**
 * Yields every row whose id begins with `prefix`, in byte order. It reads page by page, not from a snapshot.
 * Rejects with RowError at a page that has a damaged or refused row.
 */
export const scanAll = <T>(
  rows: Pick<Rows, 'scan'>,
  table: Table<T>,
  prefix: string,
): AsyncGenerator<Stored<T>> => scanPages((options) => rows.scan(table, prefix, options));

/** Like `scanAll`, but yields a `DamagedRow` in the place of a damaged or refused row. */
export const scanAllPastDamage = <T>(
  rows: Pick<Rows, 'scanPastDamage'>,
  table: Table<T>,
  prefix: string,
): AsyncGenerator<Stored<T> | DamagedRow> =>
  scanPages((options) => rows.scanPastDamage(table, prefix, options));

/**
 * Like `scanAll`, but skips damaged and refused rows, which the read has reported. Use it only for work that
 * handles each row independently, and is repeated later. The caller MUST NOT use the result to decide access,
 * to revoke access, or to conclude that a row is absent.
 */
export async function* scanSkippingDamage<T>(
  rows: Pick<Rows, 'scanPastDamage'>,
  table: Table<T>,
  prefix: string,
): AsyncGenerator<Stored<T>> {
  for await (const row of scanAllPastDamage(rows, table, prefix)) if (!isDamaged(row)) yield row;
}

/**
 * Like `scanAll`, but skips a damaged row unless `mayConcern` returns true for its id. `mayConcern` MUST rely
 * only on the id and on intact rows.
 */
export async function* scanConcerning<T>(
  rows: Pick<Rows, 'get' | 'scanPastDamage'>,
  table: Table<T>,
  prefix: string,
  mayConcern: (id: string) => MaybePromise<boolean>,
  rowsPerPage = PAGE,
): AsyncGenerator<Stored<T>> {
  for await (const row of scanPages((options) => rows.scanPastDamage(table, prefix, options), rowsPerPage)) {
    // `get` rejects with the row's own error, unless the row has been repaired meanwhile.
    const found = !isDamaged(row) ? row : (await mayConcern(row.id)) && (await rows.get(table, row.id));
    if (found) yield found;
  }
}

/**
 * Yields all intact rows, and only then rejects with RowError if a row was damaged or refused. A search can
 * therefore find an intact row, but never wrongly concludes that there is none. Work that is retried
 * completes for all other rows.
 */
export async function* scanIntactFirst<T>(
  rows: Pick<Rows, 'get' | 'scanPastDamage'>,
  table: Table<T>,
  prefix: string,
): AsyncGenerator<Stored<T>> {
  const damaged: string[] = [];
  for await (const row of scanAllPastDamage(rows, table, prefix))
    if (isDamaged(row)) damaged.push(row.id);
    else yield row;
  for (const id of damaged) {
    const repaired = await rows.get(table, id);
    if (repaired !== undefined) yield repaired;
  }
}

/** Like `Rows.get`, but returns a `DamagedRow` for a damaged or refused row. */
export async function getPastDamage<T>(
  rows: Pick<Rows, 'get' | 'scanPastDamage'>,
  table: Table<T>,
  id: string,
): Promise<Stored<T> | DamagedRow | undefined> {
  try {
    return await rows.get(table, id);
  } catch (error) {
    ignoreDamage(error);
    const [row] = await rows.scanPastDamage(table, id, { limit: 1 });
    return row?.id === id ? row : undefined;
  }
}

/** Whether any row has an id that begins with `prefix`. A damaged or refused row counts. */
export const hasRows = async (rows: Pick<Rows, 'scanPastDamage'>, table: Table<object>, prefix = '') =>
  (await rows.scanPastDamage(table, prefix, { limit: 1 })).length > 0;

/** Yields the rows of every page that `scan` returns. */
export async function* scanPages<Row extends { readonly id: string }>(
  scan: (options: ScanOptions) => Promise<readonly Row[]>,
  limit = PAGE,
): AsyncGenerator<Row> {
  let after: string | undefined;
  for (;;) {
    const page = await scan({
      limit,
      ...(after === undefined ? {} : { after }),
    });
    yield* page;
    if (page.length < limit) return;
    after = page.at(-1)?.id;
  }
}
