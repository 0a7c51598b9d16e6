/**
 * Finds a store whose conversion 0.3.0 has not finished: docs/internals/decisions/compatibility.md.
 *
 * The schema's number does not show that. 0.3.0 raises it first, as its `admin upgrade` and its restore do,
 * and converts the rest only once a server has the seal. That conversion ends by emptying two tables, so a
 * row in them means that it is unfinished.
 *
 * The rows are read without their MACs, because the seal is not open yet. A writer of the database can
 * therefore cause a refusal, so the refusal names the row, and commands that only read the log ignore it.
 */
import { EarlierFormError } from '../../base/earlier-form.ts';
import { printable } from '../../base/text/printable.ts';
import type { Store } from '../platform/database/contract.ts';
import type { RowsChange } from '../platform/database/rows-contract.ts';
import { settingTable, untypedTable } from '../platform/database/table.ts';

/**
 * Nothing writes them. They stay listed, because the change feed may still name the deletions of their rows.
 */
export const earlierTables = ['last-usage', 'row-states'].map((name) => ({
  ...untypedTable(name),
  backup: 'async' as const,
}));

type RowReader = Pick<Store, 'scan'>;

/** Rejects with EarlierFormError if the store has a row that 0.3.0 would convert. It writes nothing. */
export async function refuseEarlierRows(store: RowReader, what: string): Promise<void> {
  const row = await findEarlierRow(store);
  if (row !== undefined) throw new EarlierFormError(what, row);
}

/** Returns the table and the printable id of the first such row. */
export async function findEarlierRow(store: RowReader): Promise<string | undefined> {
  for (const { name } of earlierTables) {
    const [row] = await store.scan(name, '', { limit: 1 });
    if (row !== undefined) return `${name} ${printable(row.id)}`;
  }
  return undefined;
}

const markTable = settingTable.as<{ readonly since: number; readonly hasCurrentForms: true }>();

/**
 * Returns the mark of a new store. It MUST be committed with the first account. Only 0.3.0 reads it: that
 * version has the same schema, and would refuse a store without the mark as older than itself.
 */
export const newStoreMark = (now: number): RowsChange =>
  markTable.insert('policy-enforcement', { since: now, hasCurrentForms: true });
