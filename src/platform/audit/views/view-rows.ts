/**
 * The table `last-usage` stores data derived from the journal, so that startup need not read all of it. The rows have
 * no MAC, and can be rebuilt from the journal. One condition key depends on them: see SECURITY.md.
 */

import type { Json, JsonObject } from '../../../core/json.ts';
import { isObject } from '../../../core/json.ts';
import { retryConflicts } from '../../database/conflict.ts';
import type { Row, Store } from '../../database/contract.ts';
import { scanPages } from '../../database/scan-all.ts';

const TABLE = 'last-usage';
const NO_MAC = new Uint8Array();
const CHUNK = 500;

/** Returns a row's content, or undefined if the row is missing or malformed. */
export async function readViewRow(store: Store, id: string): Promise<JsonObject | undefined> {
  const row = await store.get(TABLE, id);
  return row === undefined ? undefined : contentOf(row);
}

/** Yields the rows whose id begins with `prefix`. A malformed row has an empty value. */
export async function* scanViewRows(
  store: Store,
  prefix: string,
): AsyncGenerator<{ readonly id: string; readonly value: JsonObject }> {
  for await (const row of scanPages((options) => store.scan(TABLE, prefix, options)))
    yield { id: row.id, value: contentOf(row) ?? {} };
}

/** Returns undefined unless the content is a JSON object. A malformed row is treated like a lost one. */
function contentOf(row: Row): JsonObject | undefined {
  try {
    const value = JSON.parse(Buffer.from(row.content).toString()) as Json;
    return isObject(value) ? (value as JsonObject) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * A value of undefined removes the row. Changes are written in order, so the last is durable only if all others are.
 */
export type ViewRowChange = readonly [id: string, value: JsonObject | undefined];

/** Writes the changes in several commits if needed, and retries conflicts. Rejects with StoreError. */
export async function writeViewRows(store: Store, changes: readonly ViewRowChange[]): Promise<void> {
  for (let at = 0; at < changes.length; at += CHUNK)
    await retryConflicts(() => commit(store, changes.slice(at, at + CHUNK)));
}

async function commit(store: Store, changes: readonly ViewRowChange[]): Promise<void> {
  const rows = await Promise.all(changes.map(([id]) => store.get(TABLE, id)));
  const put: Row[] = [];
  const gone: { readonly table: typeof TABLE; readonly id: string; readonly version: number }[] = [];
  for (const [position, [id, value]] of changes.entries()) {
    const version = rows[position]?.version ?? 0;
    if (value !== undefined) {
      const content = Buffer.from(JSON.stringify(value));
      put.push({ table: TABLE, id, version: version + 1, content, mac: NO_MAC });
    } else if (version > 0) gone.push({ table: TABLE, id, version });
  }
  if (put.length > 0 || gone.length > 0) await store.commit({ put, delete: gone });
}
