/**
 * Durable timers for keys, material and key stores. Each method returns row writes, to be committed with the change
 * that needs the timer. `due` is in milliseconds since the epoch.
 */
import type { AccountRegion } from '../../core/ids.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';
import type { KeyRecord } from './key.ts';
import type { KeyStoreRecord } from './key-store.ts';

export interface KeyTimer extends AccountRegion {
  readonly keyId: string;
}

export interface MaterialTimer extends KeyTimer {
  readonly materialId: string;
}

export interface ImportKeyTimer extends KeyTimer {
  /** SHA-256 of the public key, hexadecimal. */
  readonly publicKeyHash: string;
}

export interface StoreTimer extends AccountRegion {
  readonly storeId: string;
}

export interface AttemptTimer extends StoreTimer {
  readonly attempt: string;
}

export interface OrphanTimer extends StoreTimer {
  readonly keyId: string;
}

export interface Timers {
  /** Schedules a check of whether the key's rotation is due. */
  rotateAt(key: KeyRecord, due: number): RowsChange;
  /** Schedules the key's destruction, which happens only if its deletion is still pending. */
  destroyAt(key: KeyRecord, due: number): RowsChange;
  /** Schedules a check of whether imported material has expired. */
  expireAt(key: KeyRecord, materialId: string, due: number): RowsChange;
  /** Schedules the erasure of an import key. */
  dropImportKeyAt(key: KeyRecord, publicKeyHash: string, due: number): RowsChange;
  /** Schedules the deletion of the HSM key for `keyId`, which happens only if that KMS key does not exist. */
  dropOrphanAt(store: KeyStoreRecord, keyId: string, due: number): RowsChange;
  /** Schedules the next try to connect the store, for its current `attempt`. */
  connectAt(store: KeyStoreRecord, due: number): RowsChange;
  disconnectAt(store: KeyStoreRecord, due: number): RowsChange;
  /** Schedules the erasure of deleted rows from the store. */
  eraseAt(due: number): RowsChange;
}
