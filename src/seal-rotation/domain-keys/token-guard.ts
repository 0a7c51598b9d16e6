/**
 * Keeps tokens (wrapped keys and secrets) out of the database if their *domain key*, the key that encrypts
 * them, has been replaced. A token could be created just before a rotation and committed after the rotation
 * has scanned its table; retiring the old key would then destroy it. So each commit of a token requires that
 * the list of domain keys (the domain state) is unchanged. A token under an older key causes a conflict, and
 * the retried call creates a new token.
 */

import { domainKeyOf } from '@lockholm/keys/engine/protocol/token-header';
import { isConflict } from '@lockholm/platform/database/conflict';
import { type Row, type Store, type StoreChange, StoreError } from '@lockholm/platform/database/contract';
import type { Tables } from '@lockholm/platform/database/table';
import { withCommit } from '@lockholm/platform/database/with-commit';
import { domainRow } from './state-row.ts';
import { type TokenRow, tokenOf } from './token-rows.ts';

interface CurrentDomain {
  /** The version of the row that has the state. */
  readonly version: number;
  /** The domain key that new tokens are under. */
  readonly currentKey: number;
}
export interface GuardedDomain {
  /** Waits for pending changes, then returns the current state. Rejects if none is loaded yet. */
  settled(): Promise<CurrentDomain>;
  /** Rereads the stored state, and loads it if it changed. */
  refresh(): Promise<unknown>;
}

/**
 * Wraps the database so that committing a new token under an old domain key rejects with StoreError
 * `conflict`.
 */
export function guardTokens(store: Store, domain: GuardedDomain, { tableNamed }: Tables): Store {
  return withCommit(store, (change) => {
    // `tableNamed` throws for an unknown table. This filter calls it for every row, so a write to such a
    // table is always refused.
    const tokenRows = (change.put ?? []).filter(({ table }) => tableNamed(table).token !== 'none');
    return tokenRows.length > 0 ? commitTokens(store, domain, change, tokenRows) : store.commit(change);
  });
}

async function commitTokens(
  store: Store,
  domain: GuardedDomain,
  change: StoreChange,
  tokenRows: readonly Row[],
) {
  const { version, currentKey } = await domain.settled();
  for (const row of tokenRows) {
    if (domainKeyOf(tokenIn(row)) === currentKey) continue;
    if (!(await isUnchanged(store, row))) throw outdated();
  }
  try {
    return await store.commit({ ...change, expect: [...(change.expect ?? []), { ...domainRow, version }] });
  } catch (error) {
    if (isConflict(error)) await domain.refresh();
    throw error;
  }
}

/**
 * Whether the row keeps its token. A concurrent re-encryption of the token then fails, because the row has a
 * new version.
 */
async function isUnchanged(store: Store, row: Row): Promise<boolean> {
  const before = await store.get(row.table, row.id);
  return before?.version === row.version - 1 && tokenIn(before).equals(tokenIn(row));
}

const tokenIn = ({ content }: Pick<Row, 'content'>): Buffer =>
  tokenOf(JSON.parse(Buffer.from(content).toString()) as TokenRow);

const outdated = (): StoreError =>
  new StoreError('conflict', 'the token is under a domain key that was replaced');
