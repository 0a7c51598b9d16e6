import { isDamaged } from './damage.ts';
import type { Rows, RowsChange } from './rows-contract.ts';
import { joinChanges, type Table } from './table.ts';

const PAGE = 1000;

/**
 * Returns the change that deletes the obsolete rows in one page of a database scan. Use it in a job that has
 * too many rows to delete in one commit. `next` is the `after` of the following page, and is undefined after
 * the last page. A damaged row stays, because it may not be obsolete.
 */
export async function deletePage<Row>(
  rows: Rows,
  table: Table<Row>,
  { prefix, after }: { readonly prefix: string; readonly after?: string | undefined },
  isObsolete: (value: Row) => boolean,
): Promise<{ readonly change: RowsChange; readonly next: string | undefined }> {
  const page = await rows.scanPastDamage(table, prefix, { limit: PAGE, ...(after && { after }) });
  const deletions = page.flatMap((row) =>
    !isDamaged(row) && isObsolete(row.value) ? table.delete(row) : [],
  );
  return { change: joinChanges(deletions), next: page[PAGE - 1]?.id };
}
