/**
 * Stores the history of declarations: the operator's statements for the custody report about things that the
 * server cannot observe, such as who administers a machine.
 *
 * A database row is added whenever the declarations, the suppliers of OIDC issuers' keys, the server's user
 * or its host have changed. Rows are never deleted, because the report must show who could have copied a key
 * in the past.
 */

import { isDeepStrictEqual } from 'node:util';
import { type IssuerFile, providerName } from '@lockholm/base/aws/issuers';
import type { DeclarationsEntry } from '@lockholm/platform/audit/views/declarations';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineTable, joinChanges } from '@lockholm/platform/database/table';

/**
 * One declared statement ("fact"), as it appears in the configuration. custody-rules/facts.ts lists the kinds
 * of fact and their fields.
 */
export interface Declared {
  readonly fact: string;
  readonly about: Readonly<Record<string, string>>;
  readonly declaredBy: string;
  readonly declaredAt: string;
}

/** The members of an item of the setting `web-identity-keys` that the report needs. */
export interface SuppliedIssuer {
  /** The issuer's URL without its scheme. */
  readonly name: string;
  readonly accounts: readonly string[];
  readonly suppliedBy?: string;
}

export const suppliedIssuersOf = (files: readonly IssuerFile[]): readonly SuppliedIssuer[] =>
  files.map(({ issuer, accounts, suppliedBy }) => ({
    name: providerName(issuer),
    accounts,
    ...(suppliedBy !== undefined && { suppliedBy }),
  }));

/** Everything that was declared at one time. */
export interface Declaration {
  readonly facts: readonly Declared[];
  /** The items of `web-identity-keys` that were in force. Absent if there were none. */
  readonly issuers?: readonly SuppliedIssuer[];
  /** Where the server ran, and as which user of the operating system. */
  readonly host: string;
  readonly user: string;
  /** The result of `hostIdentity` on a single server. It is absent in some stored rows. */
  readonly identity?: string;
}

export interface DeclaredSince extends Declaration {
  /** Milliseconds since the epoch. */
  readonly from: number;
  /** The id of the audit log entry that records the change. */
  readonly event: string;
}

/** The table of declarations. A row's ID is its `from` time, padded with zeros. */
export const declarationTable = defineTable<DeclaredSince>({
  name: 'declaration',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/**
 * Returns the audit log entries whose rows are missing. The server never deletes these rows, so the database
 * was edited or rolled back, and it is unknown who had access at that time.
 */
export function missingDeclarations(
  entries: readonly DeclarationsEntry[],
  rows: readonly DeclaredSince[],
): readonly DeclarationsEntry[] {
  const known = new Set(rows.map(({ event }) => event));
  const unlisted = entries.filter(({ id }) => id === undefined);
  const deleted = entries.filter(({ id }) => id !== undefined && !known.has(id));
  return [...unlisted, ...deleted];
}

/** Returns the history of declarations, oldest first. */
export const declarationsIn = (rows: Rows): Promise<readonly DeclaredSince[]> =>
  Array.fromAsync(scanAll(rows, declarationTable, ''), ({ value }) => value);

/** Returns the new row for the caller to commit, or undefined if the declaration equals the last one. */
export async function changedDeclaration(
  rows: Rows,
  now: number,
  { facts, host, user, identity, issuers = [] }: Declaration,
  event: string,
): Promise<RowsChange | undefined> {
  const last = (await declarationsIn(rows)).at(-1);
  const value = { facts, host, user, ...(identity && { identity }), ...(issuers.length > 0 && { issuers }) };
  if (last !== undefined) {
    const { from: _from, event: _event, ...before } = last;
    // A new identity alone is not recorded, because a folder that was put back from a copy would otherwise
    // have a change that its backup lacks.
    const compared = before.identity === undefined ? value : { ...value, identity: before.identity };
    if (isDeepStrictEqual(before, compared)) return undefined;
  }
  // Keep the rows in order even if the clock was set back.
  const from = Math.max(now, (last?.from ?? 0) + 1);
  return joinChanges(
    declarationTable.insert(idOf(from), { from, event, ...value }),
    // Fail the commit if another node has added a later row, because it may be recording the same change.
    declarationTable.expectEmpty({ prefix: '', after: last && idOf(last.from) }),
  );
}

const idOf = (from: number): string => String(from).padStart(15, '0');
