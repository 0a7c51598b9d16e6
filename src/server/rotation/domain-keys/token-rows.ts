/**
 * Finds the tables whose rows contain a token (a key or secret that is encrypted under one of the server's
 * domain keys). Also finds each token's *binding*: the owner and usage without which the token cannot be
 * decrypted.
 */

import type { Binding } from '../../../keys/engine/protocol/binding.ts';
import type { Rows, Stored } from '../../platform/database/rows-contract.ts';
import type { Table, Tables } from '../../platform/database/table.ts';

/** The part that all rows with a token have in common. */
export interface TokenRow {
  /** The token, in base64. */
  readonly token: string;
}

export const tokenTables = ({ allTables }: Tables): readonly Table<TokenRow>[] =>
  allTables.filter(({ token }) => token !== 'none').map((table) => table.as());

export const tokenOf = (row: TokenRow): Buffer => Buffer.from(row.token, 'base64');

/** Returns the binding of a row's token, or undefined if the row's owner is gone. */
export async function bindingOf(
  { token }: Table<TokenRow>,
  row: Stored<TokenRow>,
  rows: Rows,
): Promise<Binding | undefined> {
  return token === 'none' ? undefined : token.binding(row, rows);
}
