import type { Row, Store, TableName } from '../../../../src/server/platform/database/contract.ts';
import { StoreError } from '../../../../src/server/platform/database/contract.ts';

export interface OpenStore {
  readonly store: Store;
  /** Closes the store and opens it again. */
  reopen(): Promise<Store>;
  /** Closes and removes everything. */
  destroy(): Promise<void>;
}

export const row = (id: string, version = 1, text = `${id} ${version}`, table: TableName = 'key'): Row => ({
  table,
  id,
  version,
  content: Buffer.from(text),
  mac: Buffer.from(`mac of ${id}`),
});

export const isCode = (code: StoreError['code']) => (error: unknown) =>
  error instanceof StoreError && error.code === code;

export const plain = (rows: readonly Row[]) =>
  rows.map(({ table, id, version, content, mac }) => ({
    table,
    id,
    version,
    content: Buffer.from(content).toString(),
    mac: Buffer.from(mac).toString(),
  }));

export const ids = (rows: readonly { readonly id: string }[]) => rows.map(({ id }) => id);
