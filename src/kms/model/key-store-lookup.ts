/**
 * Reads custom key stores from the database. An account has only a few per Region, so they are listed without
 * paging.
 */

import type { AccountRegion } from '@lockholm/base/ids';
import { accountRegionPrefix } from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll, scanSkippingDamage } from '@lockholm/platform/database/scan-all';
import { defineTable } from '@lockholm/platform/database/table';
import { storeNotFound } from '../errors.ts';
import {
  type AnyKeyStore,
  type KeyStoreRecord,
  keyStoreRowId,
  keyStoreTable,
  type StoredKeyStore,
} from './cloudhsm-key-store.ts';
import {
  type ExternalStoreRecord,
  externalStoreTable,
  type StoredExternalStore,
} from './external-key-store.ts';
import { keyTable } from './key.ts';
import { StoreKeys } from './keys-in-store.ts';

/**
 * One empty row per `<account>/<region>`, which acts as an optimistic lock. It is written whenever the set of
 * custom key stores changes, so that concurrent changes conflict.
 */
export const keyStoreGuardTable = defineTable<Record<string, never>>({
  name: 'key-store-limit',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  // These rows get the integrity protection of rows that authorization depends on.
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

/**
 * Reads key stores. Methods return CloudHSM key stores unless their name or comment mentions external ones.
 * `require` rejects with CustomKeyStoreNotFoundException if the store does not exist.
 */
export class KeyStores {
  /** Finds the keys in a store. */
  readonly keys: StoreKeys;
  readonly #rows: Rows;
  constructor(rows: Rows) {
    this.#rows = rows;
    this.keys = new StoreKeys(rows);
  }

  get(accountRegion: AccountRegion, id: string): MaybePromise<StoredKeyStore | undefined> {
    const rowId = keyStoreRowId(accountRegion, id);
    return this.#rows.peek(keyStoreTable, rowId) ?? this.#rows.get(keyStoreTable, rowId);
  }

  getExternal(accountRegion: AccountRegion, id: string): MaybePromise<StoredExternalStore | undefined> {
    const rowId = keyStoreRowId(accountRegion, id);
    return this.#rows.peek(externalStoreTable, rowId) ?? this.#rows.get(externalStoreTable, rowId);
  }

  /**
   * Returns the external key stores of an account and Region. Without an argument, returns those of the whole
   * server, and skips damaged rows.
   */
  allExternal(accountRegion?: AccountRegion): Promise<readonly ExternalStoreRecord[]> {
    const found =
      accountRegion === undefined
        ? scanSkippingDamage(this.#rows, externalStoreTable, '')
        : scanAll(this.#rows, externalStoreTable, accountRegionPrefix(accountRegion));
    return Array.fromAsync(found, ({ value }) => value);
  }

  async require(accountRegion: AccountRegion, id: string): Promise<StoredKeyStore> {
    const found = await this.get(accountRegion, id);
    if (found === undefined) throw storeNotFound();
    return found;
  }

  /** Returns the stores of an account and Region, in byte order of their ids. */
  all(accountRegion: AccountRegion): Promise<readonly StoredKeyStore[]> {
    return Array.fromAsync(scanAll(this.#rows, keyStoreTable, accountRegionPrefix(accountRegion)));
  }

  /** Yields the stores of all accounts and Regions, and skips damaged rows. */
  everywhere(): AsyncIterable<StoredKeyStore> {
    return scanSkippingDamage(this.#rows, keyStoreTable, '');
  }

  /**
   * Returns the stores of an account and Region, and a `change` that writes their row in
   * `keyStoreGuardTable`. A commit that depends on this list MUST include that change, so that concurrent
   * commits conflict.
   */
  async listWithGuard({ account, region }: AccountRegion): Promise<{
    readonly stores: readonly StoredKeyStore[];
    readonly external: readonly ExternalStoreRecord[];
    readonly ofBothTypes: readonly AnyKeyStore[];
    readonly change: RowsChange;
  }> {
    const id = `${account}/${region}`;
    // Read this row before the stores, so that a commit between the two reads causes a conflict.
    const limit = await this.#rows.get(keyStoreGuardTable, id);
    const stores = await this.all({ account, region });
    const external = await this.allExternal({ account, region });
    const ofBothTypes = [...stores.map(({ value }) => value), ...external];
    return { stores, external, ofBothTypes, change: keyStoreGuardTable.upsert(id, limit, {}) };
  }

  /** Returns whether the store contains any key, including keys that are pending deletion. */
  async hasKeys(store: KeyStoreRecord): Promise<boolean> {
    for await (const { value } of scanAll(this.#rows, keyTable, accountRegionPrefix(store)))
      if (value.inStore?.id === store.id) return true;
    return false;
  }
}
