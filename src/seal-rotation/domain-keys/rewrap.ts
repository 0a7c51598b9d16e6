/**
 * Re-encrypts, page by page, each stored token (a wrapped key or secret) that is under an older domain key,
 * the key that encrypts all tokens. Rows are written by compare-and-set, so concurrent changes are not lost.
 * A row inserted behind the cursor already uses the current key (token-guard.ts).
 */

import { assertDefined } from '@lockholm/base/ids';
import { encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import { type Engine, EngineError, type EngineErrorCode } from '@lockholm/keys/engine/protocol/messages';
import { domainKeyOf } from '@lockholm/keys/engine/protocol/token-header';
import { isConflict } from '@lockholm/platform/database/conflict';
import type { TableName } from '@lockholm/platform/database/contract';
import { isDamaged } from '@lockholm/platform/database/damage';
import { RowError, type Rows, type Stored } from '@lockholm/platform/database/rows-contract';
import type { Table, Tables } from '@lockholm/platform/database/table';
import { joinChanges } from '@lockholm/platform/database/table';
import { bindingOf, type TokenRow, tokenOf, tokenTables } from './token-rows.ts';

export interface RewrapCursor {
  readonly table: TableName;
  /**
   * The finished tables. They are listed by name, because an update may add or reorder tables during a
   * rotation.
   */
  readonly done?: readonly TableName[];
  /** Rows up to this id are done. */
  readonly after: string;
  readonly seen: number;
  readonly rewrapped: number;
  /**
   * Describes the first row that was skipped because it could not be re-encrypted. The older domain keys MUST
   * then stay.
   */
  readonly problem?: string;
}
export const firstCursor = (tables: Tables): RewrapCursor => ({
  table: assertDefined(tokenTables(tables)[0], 'table').name,
  after: '',
  seen: 0,
  rewrapped: 0,
});

export interface RewrapParts {
  readonly rows: Rows;
  readonly tables: Tables;
  readonly engine: Engine;
  /** The current domain key. */
  readonly target: number;
}

const PAGE = 100;
const MAX_TRIES = 50;

/**
 * Re-encrypts one page and returns the next cursor, or undefined at the end. It skips a damaged row or a bad
 * token, so that one account's damage does not leave the others under the old key.
 */
export async function rewrapPage(
  cursor: RewrapCursor,
  parts: RewrapParts,
): Promise<RewrapCursor | undefined> {
  const table = parts.tables.tableNamed(cursor.table).as<TokenRow>();
  let limit = PAGE;
  for (let tries = 1; ; tries++) {
    const page = await parts.rows.scanPastDamage(table, '', {
      limit,
      ...(cursor.after === '' ? {} : { after: cursor.after }),
    });
    const last = page.at(-1);
    if (last === undefined) return nextTable(cursor, parts.tables);
    const next = { ...cursor, after: last.id, seen: cursor.seen + page.length };
    try {
      const intact = page.filter((row): row is Stored<TokenRow> => !isDamaged(row));
      const rewrapped = cursor.rewrapped + (await rewrapRows(table, intact, parts));
      const damaged = page.find(isDamaged);
      const problem = damaged && { problem: `row ${table.name} ${damaged.id} is ${damaged.fault}` };
      return { ...problem, ...next, rewrapped };
    } catch (error) {
      const isUnusable = error instanceof TokenError || error instanceof RowError;
      if (isUnusable && limit === 1) return { problem: error.message, ...next };
      if (!(isUnusable || isConflict(error)) || tries === MAX_TRIES) throw error;
      // A row of the page was changed in the meantime, or is damaged. Halve the page, to make another
      // conflict less likely, or to isolate the damaged row.
      limit = Math.ceil(limit / 2);
    }
  }
}

function nextTable(cursor: RewrapCursor, tables: Tables): RewrapCursor | undefined {
  const done = [...(cursor.done ?? []), cursor.table];
  const table = tokenTables(tables).find(({ name }) => !done.includes(name))?.name;
  return table === undefined ? undefined : { ...cursor, done, table, after: '' };
}

async function rewrapRows(
  table: Table<TokenRow>,
  page: readonly Stored<TokenRow>[],
  { rows, engine, target }: RewrapParts,
): Promise<number> {
  const old = page.filter(({ value }) => domainKeyOf(tokenOf(value)) !== target);
  if (old.length === 0) return 0;
  const tokens = await Promise.all(
    old.map(async (row) => ({ binding: await encodedBinding(table, row, rows), token: tokenOf(row.value) })),
  );
  const fresh = await rewrapTokens(table.name, old, engine, tokens);
  const updates = old.map((row, i) => {
    const token = Buffer.from(fresh[i] ?? missing(table.name, row.id)).toString('base64');
    return table.update(row, { ...row.value, token });
  });
  await rows.commit(joinChanges(updates));
  return updates.length;
}

const refusals: Partial<Readonly<Record<EngineErrorCode, string>>> = {
  'wrong-token': 'is damaged or bound to something else',
  'unknown-domain-key': 'is under a domain key that the domain state does not have',
};

async function rewrapTokens(
  table: TableName,
  old: readonly Stored<TokenRow>[],
  engine: Engine,
  tokens: readonly { readonly binding: Uint8Array; readonly token: Uint8Array }[],
): Promise<readonly Uint8Array[]> {
  try {
    return (await engine.call('rewrapTokens', { tokens })).tokens;
  } catch (error) {
    const why = error instanceof EngineError ? refusals[error.code] : undefined;
    // The caller retries with smaller pages, so in the end the first row is the damaged one.
    if (why !== undefined) throw new TokenError(`the token of row ${table} ${old[0]?.id} ${why}`, error);
    throw error;
  }
}

/** Returns a token's binding: the account, key and usage without which the token cannot be decrypted. */
async function encodedBinding(
  table: Table<TokenRow>,
  row: Stored<TokenRow>,
  rows: Rows,
): Promise<Uint8Array> {
  const binding = await bindingOf(table, row, rows);
  if (binding === undefined)
    throw new TokenError(`row ${table.name} ${row.id} belongs to a key that does not exist`);
  return encodeBinding(binding);
}

/** A token that cannot be re-encrypted. Its domain key is kept until an operator has solved the problem. */
export class TokenError extends Error {
  override readonly name = 'TokenError';
  readonly code = 'TokenError';
  constructor(message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
  }
}

function missing(table: TableName, id: string): never {
  throw new Error(`the engine gave no token for row ${table} ${id}`);
}
