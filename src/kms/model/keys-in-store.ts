/**
 * Finds the KMS keys of a CloudHSM key store, so that they can be compared with the keys in its HSMs and
 * backups.
 *
 * The database has no index from a store to its keys, and an account can have 100,000 other keys. So this
 * class scans an account's keys once, and remembers only the ids of the rows that may belong to a store.
 * CreateKey and the change feed add further ids. The rows themselves are read for every answer, so a change
 * of their state counts at once.
 */

import { type AccountRegion, accountRegionPrefix, type KeyId } from '@lockholm/base/ids';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import type { Rows, TableChanges } from '@lockholm/platform/database/rows-contract';
import { getPastDamage, scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import type { KeyStoreRecord } from './cloudhsm-key-store.ts';
import { isToBeDeleted, keyRowId, keyTable } from './key.ts';

export interface StoreKey {
  readonly id: KeyId;
  /** The handle of the key in the HSMs. */
  readonly handle: string;
}

/** The keys that KMS needs: those that are not scheduled for deletion. */
export interface NeededKeys {
  readonly keys: readonly StoreKey[];
  /** Whether a damaged row may belong to a further key. */
  readonly isPartial: boolean;
  /** The keys that are scheduled for deletion. They are not needed, but their owner can still cancel that. */
  readonly pending?: readonly StoreKey[];
}

/** The rows of one account and Region that may be keys of a store. */
interface Candidates {
  /** The id of the store by row id, or undefined while the store is not known. */
  readonly stores: Map<string, string | undefined>;
  /** The first scan. It is undefined if it has failed, or if the change feed has missed rows since. */
  scan: Promise<void> | undefined;
  /** When the last scan began, by `performance.now`. */
  scanned: number;
  /** The candidates whose rows the last scan did not find. */
  absent: ReadonlySet<string>;
}

/** The scan is repeated after this time, to forget deleted keys and find repaired ones. */
const RESCAN_MS = 3_600_000;

export class StoreKeys {
  readonly #rows: Rows;
  /** Keyed by the prefix of the row ids. */
  readonly #candidates = new Map<string, Candidates>();

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Registers a key. It MUST be called before the key's row is committed. */
  add(store: KeyStoreRecord, id: KeyId): void {
    this.#candidatesIn(store).stores.set(keyRowId(store, id), store.id);
  }

  /** Registers the keys that other nodes have changed. An id may have been reused in another store. */
  follow(changes: TableChanges): void {
    if (changes === 'unknown') for (const each of this.#candidates.values()) each.scan = undefined;
    else
      for (const { id } of changes)
        this.#candidates.get(id.slice(0, id.lastIndexOf('/') + 1))?.stores.set(id, undefined);
  }

  async neededBy(store: KeyStoreRecord): Promise<NeededKeys> {
    const { stores } = await this.#scanned(store);
    const keys: StoreKey[] = [];
    const pending: StoreKey[] = [];
    let isPartial = false;
    for (const [rowId, storeId = store.id] of stores) {
      if (storeId !== store.id) continue;
      await yieldIfDue();
      const row = this.#rows.peek(keyTable, rowId) ?? (await getPastDamage(this.#rows, keyTable, rowId));
      // A row that does not exist stays a candidate, because its commit may be under way.
      if (row === undefined) continue;
      const key = row.value;
      if (key === undefined) isPartial = true;
      else if (key.inStore === undefined) stores.delete(rowId);
      else if (key.inStore.id !== store.id) stores.set(rowId, key.inStore.id);
      else if (isToBeDeleted(key)) pending.push({ id: key.id, handle: key.inStore.handle });
      else keys.push({ id: key.id, handle: key.inStore.handle });
    }
    return { keys, isPartial, pending };
  }

  #candidatesIn(accountRegion: AccountRegion): Candidates {
    return this.#candidates.getOrInsertComputed(accountRegionPrefix(accountRegion), () => ({
      stores: new Map(),
      scan: undefined,
      scanned: 0,
      absent: new Set(),
    }));
  }

  async #scanned(accountRegion: AccountRegion): Promise<Candidates> {
    const candidates = this.#candidatesIn(accountRegion);
    const scan = () => this.#scan(accountRegion, candidates);
    candidates.scan ??= scan().catch((error: unknown) => {
      candidates.scan = undefined;
      throw error;
    });
    // No caller waits for a repeated scan. If it fails, the next one follows after the same time.
    if (performance.now() > candidates.scanned + RESCAN_MS) void scan().catch(() => undefined);
    await candidates.scan;
    return candidates;
  }

  async #scan(accountRegion: AccountRegion, candidates: Candidates): Promise<void> {
    const { stores } = candidates;
    candidates.scanned = performance.now();
    const absent = new Set(stores.keys());
    const prefix = accountRegionPrefix(accountRegion);
    for await (const { id, value } of scanAllPastDamage(this.#rows, keyTable, prefix)) {
      absent.delete(id);
      if (value === undefined || value.inStore !== undefined) stores.set(id, value?.inStore?.id);
    }
    // A row that is absent once may be about to be committed.
    for (const id of absent.intersection(candidates.absent)) stores.delete(id);
    candidates.absent = absent;
  }
}
