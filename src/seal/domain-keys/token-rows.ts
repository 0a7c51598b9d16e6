/** The tables whose rows contain a token, and the binding of each token. */

import type { Binding } from '../../engine/protocol/binding.ts';
import { allTables, tableNamed } from '../../operator/tables.ts';
import type { TableName } from '../../platform/database/contract.ts';
import type { Rows, Stored } from '../../platform/database/rows-contract.ts';
import type { Table } from '../../platform/database/table.ts';

/** The part that all rows with a token have in common. */
export interface TokenRow {
  /** Base64. */
  readonly token: string;
}

/** Throws for a table that no service lists. */
export const isTokenTable = (name: TableName): boolean => tableNamed(name).token !== 'none';

export const tokenTables: readonly TableName[] = allTables.map(({ name }) => name).filter(isTokenTable);

/** Returns a table with the row type that all these tables share. */
export const tokenTable = (name: TableName): Table<TokenRow> => tableNamed(name).as();

export const tokenOf = (row: TokenRow): Buffer => Buffer.from(row.token, 'base64');

/** Returns the binding of a row's token, or undefined if the row's owner is gone. */
export async function bindingOf(
  table: TableName,
  row: Stored<TokenRow>,
  rows: Rows,
): Promise<Binding | undefined> {
  const { token } = tableNamed(table);
  return token === 'none' ? undefined : token.binding(row, rows);
}
