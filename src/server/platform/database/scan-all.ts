import type { ScanOptions } from './contract.ts';
import type { Rows, Stored } from './rows-contract.ts';
import type { Table } from './table.ts';

const PAGE = 500;

/**
 * Yields every row whose id begins with `prefix`, in byte order. It reads page by page, not from a snapshot.
 */
export const scanAll = <T>(
  rows: Pick<Rows, 'scan'>,
  table: Table<T>,
  prefix: string,
): AsyncGenerator<Stored<T>> => scanPages((options) => rows.scan(table, prefix, options));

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
