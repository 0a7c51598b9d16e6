/**
 * Manages the connection pools of CloudHSM key stores. A store's pool is opened on first use after the server
 * starts, and is closed when the store is disconnected.
 */

import type { AccountRegion } from '@lockholm/base/ids';
import type { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { outsideTerm } from '@lockholm/platform/database/leader';
import { isConnected, type KeyStoreRecord, keyStoreRowId } from '../../model/cloudhsm-key-store.ts';
import type { HsmClusters } from '../../model/hsm-clusters.ts';
import type { KeyStores } from '../../model/key-store-lookup.ts';
import type { Credentials } from './credentials.ts';
import { NotConnected } from './failures.ts';
import { StorePool, type Warn } from './pool.ts';

export interface ConnectionParts {
  readonly keyStores: KeyStores;
  readonly clusters: HsmClusters;
  readonly credentials: Credentials;
  readonly warn: Warn;
}

type StoreName = AccountRegion & { readonly id: string };
const nameOf = (store: StoreName): string => keyStoreRowId(store, store.id);

/** Keeps one pool per connected store, and replaces it when the store is reconnected. */
export class Connections {
  /** Called when the HSMs of a connected store refuse the login of `kmsuser`. MUST NOT reject. */
  refused: (store: KeyStoreRecord, refusal: HsmError) => Promise<void> = async () => undefined;
  readonly #parts: ConnectionParts;
  readonly #pools = new Map<string, StorePool>();
  /** The stores for which `refused` is running. */
  readonly #ending = new Set<KeyStoreRecord>();
  #stopped = false;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
  }

  /** Returns the pool of a store. Throws or rejects with NotConnected. */
  pool(name: StoreName): StorePool | Promise<StorePool> {
    const store = this.#parts.keyStores.get(name, name.id);
    if (store instanceof Promise) return store.then((found) => this.#poolOf(name, found?.value));
    return this.#poolOf(name, store?.value);
  }

  /** Connects every store that was connected when the server stopped. Never rejects. */
  async warm(): Promise<void> {
    try {
      for await (const { value } of this.#parts.keyStores.everywhere())
        if (await this.#isCurrent(value)) this.#poolOf(value, value);
    } catch (error) {
      if (!this.#stopped) this.#parts.warn('key stores could not be connected at startup', { error });
    }
  }

  /** Closes the pools of stores that another node has disconnected, reconnected or deleted. */
  async closeEnded(): Promise<void> {
    for (const pool of [...this.#pools.values()]) {
      const { store } = pool;
      if (!(await this.#isCurrent(store)) && this.#pools.get(nameOf(store)) === pool) this.close(store);
    }
  }

  close(store: StoreName): void {
    this.#pools.get(nameOf(store))?.close();
    this.#pools.delete(nameOf(store));
  }

  stop(): void {
    this.#stopped = true;
    for (const pool of this.#pools.values()) pool.close();
    this.#pools.clear();
  }

  /** Whether the store is still connected, by the same attempt. */
  async #isCurrent(store: KeyStoreRecord): Promise<boolean> {
    const now = (await this.#parts.keyStores.get(store, store.id))?.value;
    return now !== undefined && isConnected(now) && now.attempt === store.attempt;
  }

  #poolOf(name: StoreName, store: KeyStoreRecord | undefined): StorePool {
    if (store === undefined || !isConnected(store) || this.#stopped) {
      this.close(name);
      throw new NotConnected();
    }
    const open = this.#pools.get(nameOf(store));
    if (open?.attempt === store.attempt) return open;
    this.close(store);
    return this.#open(store);
  }

  #open(store: KeyStoreRecord): StorePool {
    const { credentials, clusters, warn } = this.#parts;
    const passwords = async () => {
      const stored = await credentials.passwords(store);
      // An outdated pool must not use the password of a later connection, whose first login is exclusive.
      if (!(await this.#isCurrent(store))) throw new NotConnected();
      return stored;
    };
    const refused = (refusal: HsmError) => void this.#end(store, refusal);
    // A job on the leader node may open the pool, but the pool must keep working after that node stops being
    // the leader. So create it outside the context of the leader's term.
    const pool = outsideTerm(() => new StorePool({ store, clusters, passwords, warn, refused }));
    this.#pools.set(nameOf(store), pool);
    return pool;
  }

  async #end(store: KeyStoreRecord, refusal: HsmError): Promise<void> {
    if (this.#ending.has(store)) return;
    this.#ending.add(store);
    await this.refused(store, refusal);
    this.#ending.delete(store);
  }
}
