/**
 * Encodes a database row's content as canonical JSON in UTF-8. Decoded values are frozen, because the cache
 * shares them.
 */
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { Row } from './contract.ts';
import type { DamagedRow } from './damage.ts';
import { RowError } from './row-error.ts';
import type { MacInput, Stored } from './rows-contract.ts';

/** Returns the bytes that are stored, and that the row MAC covers. */
export const encodeContent = (value: object): Uint8Array => Buffer.from(canonicalJson(value));

/** Returns the MAC in base64. */
export const macText = ({ mac }: Row): string => Buffer.from(mac).toString('base64');

const utf8 = new TextDecoder('utf-8', { fatal: true });

/** Parses and freezes a row without checking its MAC. Throws RowError, which never quotes the content. */
export function decodeRow<T>(row: Row): Stored<T> {
  const { table, id, version, content } = row;
  let value: unknown;
  try {
    value = JSON.parse(utf8.decode(content));
  } catch {
    throw new RowError(`row ${table} ${id} does not hold JSON`);
  }
  return Object.freeze({ id, version, mac: macText(row), value: deepFreeze(value) as T });
}

/** Returns the `DamagedRow` for a row that contradicts the audit log, or whose MAC is wrong. */
export const damagedRow = (row: Row): DamagedRow => ({
  id: row.id,
  fault: row.isRefused ? 'refused' : 'damaged',
  version: row.version,
  mac: macText(row),
});

/** An entry of the row cache. */
export interface SizedRow {
  readonly row: Stored<unknown>;
  /** The size of the row's content in bytes. */
  readonly size: number;
}

/** Decodes a row for the cache, which is bounded by content size. */
export const sizedRow = (row: Row): SizedRow => ({
  row: decodeRow(row),
  size: row.content.length,
});

type Named = Pick<MacInput, 'table' | 'id'>;
/** How many further rows the message names, so that a line of the server log stays readable. */
const MAX_NAMED_ROWS = 10;

/** Returns the error for a row with an invalid MAC. `more` lists other invalid rows from the same read. */
export function notAuthentic({ table, id }: Named, more: readonly Named[] = []): RowError {
  const others = more.slice(0, MAX_NAMED_ROWS).map((row) => `${row.table} ${row.id}`);
  if (more.length > MAX_NAMED_ROWS) others.push(`${more.length - MAX_NAMED_ROWS} more`);
  return new RowError(
    `row ${table} ${id} is not authentic: it was changed or put there by something other than Lockholm, or it ` +
      'comes from another data folder. Restore the last backup, and find out who can write to the store' +
      (others.length > 0 ? `. Neither are: ${others.join(', ')}` : ''),
  );
}

function deepFreeze(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  for (const member of Object.values(value)) deepFreeze(member);
  return Object.freeze(value);
}
