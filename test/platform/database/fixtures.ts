import { randomBytes } from 'node:crypto';
import type { Row, Store, TableName } from '../../../src/platform/database/contract.ts';
import { StoreError } from '../../../src/platform/database/contract.ts';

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

/** A generator with a fixed seed (Numerical Recipes, section 7.1). */
export function random(seed: number): () => number {
  let state = seed;
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return state / 0x1_0000_0000;
  };
}

/** Returns rows with random names of 90 characters. `size` is that of id, content and MAC together. */
export const objectRows = (count: number, size: number): Row[] =>
  Array.from({ length: count }, () => ({
    table: 'object',
    id: `bucket/${randomBytes(45).toString('hex')}`,
    version: 1,
    content: randomBytes(size - 97 - 33),
    mac: randomBytes(33),
  }));
