/**
 * Writes rows behind the services' backs. The values are unchecked, so that a test can store partial or old
 * ones.
 */
import assert from 'node:assert/strict';
import type { Store, TableName } from '../../src/platform/database/contract.ts';
import type { ApiProcessRows, Rows } from '../../src/platform/database/rows-contract.ts';
import { untypedTable } from '../../src/platform/database/table.ts';

export async function overwriteRow(rows: Rows, name: TableName, id: string, value: object): Promise<void> {
  const table = untypedTable(name);
  await rows.commit(table.upsert(id, await rows.get(table, id), value));
}

export async function deleteRow(rows: Rows, name: TableName, id: string): Promise<void> {
  const table = untypedTable(name);
  await rows.commit(table.delete((await rows.get(table, id)) ?? assert.fail(`no row ${name} ${id}`)));
}

/** Makes the MAC of a row wrong, as a flipped bit in its version would. */
export async function damageRow(
  { store, rows }: { readonly store: Store; readonly rows: Pick<ApiProcessRows, 'clearCache'> },
  name: TableName,
  id: string,
): Promise<void> {
  const row = (await store.get(name, id)) ?? assert.fail(`no row ${name} ${id}`);
  await store.commit({ put: [{ ...row, version: row.version + 1 }] });
  rows.clearCache();
}
