/**
 * Writes rows behind the services' backs. The values are unchecked, so that a test can store partial or old
 * ones.
 */
import assert from 'node:assert/strict';
import type { TableName } from '../../src/server/platform/database/contract.ts';
import type { Rows } from '../../src/server/platform/database/rows-contract.ts';
import { untypedTable } from '../../src/server/platform/database/table.ts';

export async function overwriteRow(rows: Rows, name: TableName, id: string, value: object): Promise<void> {
  const table = untypedTable(name);
  await rows.commit(table.upsert(id, await rows.get(table, id), value));
}

export async function deleteRow(rows: Rows, name: TableName, id: string): Promise<void> {
  const table = untypedTable(name);
  await rows.commit(table.delete((await rows.get(table, id)) ?? assert.fail(`no row ${name} ${id}`)));
}
