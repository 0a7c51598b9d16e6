/**
 * Finds the tables whose rows contain a token (a key or secret that is encrypted under one of the server's
 * domain keys). Also finds each token's *binding*: the owner and usage without which the token cannot be
 * decrypted.
 */

import type { Binding } from '@lockholm/keys/engine/protocol/binding';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import type { Table, Tables } from '@lockholm/platform/database/table';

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
