/**
 * Makes the ledger equal the sum over all rows, while other calls and nodes keep committing.
 *
 * The ledger is wrong after rows have changed without a commit: a migration, a restore, an edit from outside.
 * A recount reads rows and ledger from one cut, and commits the difference. Commits after the cut add their
 * own entries, so the difference stays right. It must be added only once, so its commit also replaces the row
 * of `countTable` that the cut had.
 */

import { EntrySums, entryOf } from './charges.ts';
import { retryConflicts } from './conflict.ts';
import type { LedgerEntry, Row, Store } from './contract.ts';
import { decodeRow } from './row-content.ts';
import type { Rows, Stored } from './rows-contract.ts';
import { defineTable, type Table, type Tables, untypedTable } from './table.ts';

/**
 * One row, with the position of the last recount's cut. Every restore leaves it out, so the next start counts
 * again.
 */
export const countTable = defineTable<{ readonly position: string }>({
  ...untypedTable('ledger-count'),
  sinceSchema: 12,
  backup: 'never',
});
const LAST = 'last';

export interface RecountParts {
  readonly store: Pick<Store, 'cut' | 'count'>;
  readonly rows: Pick<Rows, 'commit'>;
  readonly tables: Pick<Tables, 'allTables'>;
}

/** Counts the rows unless this store has done so since it was migrated or restored. */
export const countIfNew = (parts: RecountParts): Promise<void> =>
  retryConflicts(async () => {
    if ((await parts.store.count(countTable.name, LAST)) === 0) await correct(parts);
  });

/** Counts the rows, and returns the entries that it added to correct the ledger. */
export const recount = (parts: RecountParts): Promise<readonly LedgerEntry[]> =>
  retryConflicts(() => correct(parts));

async function correct({ store, rows, tables }: RecountParts): Promise<readonly LedgerEntry[]> {
  const byName = new Map(tables.allTables.map((table) => [table.name, table]));
  const difference = new EntrySums();
  let last: Stored<{ readonly position: string }> | undefined;
  const cut = await store.cut();
  try {
    for (const entry of await cut.ledger()) difference.add(entry, -1);
    for (let page = await cut.next(); page.length > 0; page = await cut.next())
      for (const row of page) {
        if (row.table === countTable.name && row.id === LAST) last = decodeRow(row);
        const entry = entryOfStored(row, byName.get(row.table));
        if (entry !== undefined) difference.add(entry);
      }
  } finally {
    await cut.close();
  }
  const { entries } = difference;
  await rows.commit({ ...countTable.upsert(LAST, last, { position: cut.position }), entries });
  return entries;
}

/**
 * No MAC is checked, because the ledger decides no access. A row that is forged so badly that it has no entry
 * is left out.
 */
function entryOfStored({ id, content }: Row, table: Table<object> | undefined): LedgerEntry | undefined {
  if (table === undefined || table.charges === 'none') return undefined;
  try {
    return entryOf(table.name, table.charges, id, JSON.parse(Buffer.from(content).toString()));
  } catch {
    return undefined;
  }
}
