/** The tables whose rows contain a token, and the binding of each token. */

import type { Binding } from '../../engine/protocol/binding.ts';
import { type AccessKey, accessKeyBinding } from '../../platform/auth/access-keys.ts';
import type { Rows, Stored } from '../../platform/database/rows-contract.ts';
import { defineTable, type Table } from '../../platform/database/table.ts';
import { materialBinding } from '../../services/kms/backends/engine.ts';
import { importKeyBinding } from '../../services/kms/backends/engine-imports.ts';
import type { ImportKeyRow } from '../../services/kms/import-keys.ts';
import { keyTable } from '../../services/kms/key.ts';
import { credentialBinding, keyStoreTable } from '../../services/kms/key-store.ts';
import { type S3Root, s3RootBinding } from '../../services/s3/envelope/s3-root.ts';

/** The part that all rows with a token have in common. */
export interface TokenRow {
  /** Base64. */
  readonly token: string;
}

/** Listed in the order in which a rotation processes them. */
export const tokenTables = ['material', 'access-key', 'import-key', 's3-root', 'store-credential'] as const;
export type TokenTable = (typeof tokenTables)[number];

export const isTokenTable = (table: string): table is TokenTable =>
  (tokenTables as readonly string[]).includes(table);

/** Returns a table with the row type that all these tables share. */
export const tokenTable = (name: TokenTable): Table<TokenRow> => defineTable({ name });

export const tokenOf = (row: TokenRow): Buffer => Buffer.from(row.token, 'base64');

type FindBinding = (row: Stored<TokenRow>, rows: Rows) => Promise<Binding | undefined>;

/**
 * For each table, finds the binding of a row's token. The result is undefined if the row's key or key store is gone.
 */
export const bindingOf: Readonly<Record<TokenTable, FindBinding>> = {
  async material({ id }, rows) {
    const [key, materialId] = await keyAndPart(id, rows);
    return key && materialBinding(key.value, materialId);
  },
  async 'access-key'({ id, value }) {
    return accessKeyBinding(id, value as AccessKey);
  },
  async 'import-key'({ id, value }, rows) {
    const [key, hash] = await keyAndPart(id, rows);
    return key && importKeyBinding(key.value, value as ImportKeyRow, hash);
  },
  async 'store-credential'({ id }, rows) {
    const store = await rows.get(keyStoreTable, id.slice(0, id.lastIndexOf('/')));
    return store && credentialBinding(store.value);
  },
  async 's3-root'({ id, value }) {
    return s3RootBinding(id, value as S3Root);
  },
};

/** Splits a row id of the form `<key row>/<part>`, and loads the key. */
async function keyAndPart(id: string, rows: Rows) {
  const end = id.lastIndexOf('/');
  return [await rows.get(keyTable, id.slice(0, end)), id.slice(end + 1)] as const;
}
