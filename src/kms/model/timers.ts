/**
 * Schedules and cancels the durable background jobs of keys, key material and key stores. Each method returns
 * a database change, to be committed with the change that needs the job. `due` is in milliseconds since the
 * epoch.
 */
import type { AccountId, AccountRegion } from '@lockholm/base/ids';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { unschedule } from '@lockholm/platform/jobs/job-record';
import { schedulerOf } from '@lockholm/platform/service/jobs';
import type { KeyStoreRecord } from './cloudhsm-key-store.ts';
import type { KeyRecord } from './key.ts';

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

interface StoreTimer extends AccountRegion {
  readonly storeId: string;
}

export interface AttemptTimer extends StoreTimer {
  /** Identifies the connect or disconnect call. The job does nothing if a later call has been made. */
  readonly attempt: string;
}

export interface PasswordTimer extends AttemptTimer {
  /** When the passwords to replace were created. The job does nothing if the store has another one. */
  readonly replaces: readonly number[];
}

export interface OrphanTimer extends StoreTimer {
  readonly keyId: string;
  /**
   * Set if a caller chose the id, in which case other CreateKey attempts may have generated HSM keys with the
   * same label.
   */
  readonly isIdChosen?: true;
}

export interface AdoptedTimer {
  readonly account: AccountId;
  readonly keyId: string;
  /** The id of the last row that was looked at. */
  readonly after?: string;
}

export const DESTROY = 'destroy-key';
export const EXPIRE = 'expire-key-material';
export const ERASE = 'erase-deleted';
export const DROP_ORPHAN = 'drop-orphan-key';

export interface KeyJobs {
  'rotate-key': KeyTimer;
  [DESTROY]: KeyTimer;
  [EXPIRE]: MaterialTimer;
  'drop-import-key': ImportKeyTimer;
  'drop-adopted': AdoptedTimer;
  [ERASE]: object;
}

export interface StoreJobs {
  'connect-key-store': AttemptTimer | PasswordTimer;
  'disconnect-key-store': AttemptTimer;
  [DROP_ORPHAN]: OrphanTimer;
}

const schedule = schedulerOf<KeyJobs & StoreJobs>();
const ofKey = ({ account, region, id }: KeyRecord) => ({ account, region, keyId: id });
type StoreName = Pick<KeyStoreRecord, 'account' | 'region' | 'id'>;
const ofStore = ({ account, region, id }: StoreName) => ({ account, region, storeId: id });

export type Timers = typeof timers;
export const timers = {
  /** Schedules a check of whether the key's rotation is due. */
  rotateAt: (key: KeyRecord, due: number) => schedule('rotate-key', key.id, ofKey(key), due, key.account),
  /** Removes the timer of the key's next rotation, if it has one. */
  cancelRotation(rows: Rows, key: KeyRecord, now: number) {
    const due = key.rotation.enabled ? key.rotation.next : now;
    return unschedule(rows, { kind: 'rotate-key', id: key.id, payload: ofKey(key), due }, now);
  },
  /** Schedules the key's destruction, which happens only if its deletion is still pending. */
  destroyAt: (key: KeyRecord, due: number) => schedule(DESTROY, key.id, ofKey(key), due),
  /** Removes the timer of the key's deletion date, if it has one. */
  cancelDestruction: (rows: Rows, key: KeyRecord, now: number) =>
    unschedule(rows, { kind: DESTROY, id: key.id, payload: ofKey(key), due: key.deletionDate ?? now }, now),
  /** Schedules a check of whether imported material has expired. */
  expireAt: (key: KeyRecord, materialId: string, due: number) =>
    schedule(EXPIRE, key.id, { ...ofKey(key), materialId }, due, key.account),
  /** Removes the timer of the material's expiry, if it has one. */
  cancelExpiry(rows: Rows, key: KeyRecord, materialId: string, now: number) {
    const due = key.materials.find(({ id }) => id === materialId)?.imported?.validTo ?? now;
    return unschedule(rows, { kind: EXPIRE, id: key.id, payload: { ...ofKey(key), materialId }, due }, now);
  },
  /** Schedules the erasure of an import key. */
  dropImportKeyAt: (key: KeyRecord, publicKeyHash: string, due: number) =>
    schedule('drop-import-key', key.id, { ...ofKey(key), publicKeyHash }, due),
  /** Schedules the deletion of the HSM key for `keyId`, which happens only if that KMS key does not exist. */
  dropOrphanAt: (store: StoreName, keyId: string, due: number, isIdChosen = false) =>
    schedule(DROP_ORPHAN, store.id, { ...ofStore(store), keyId, ...(isIdChosen && { isIdChosen }) }, due),
  /**
   * Schedules the deletion of a destroyed key's adopted ciphertexts, which stand in for the ciphertexts of
   * another KMS after a migration.
   */
  dropAdoptedAt: (timer: AdoptedTimer, due: number) => schedule('drop-adopted', timer.keyId, timer, due),
  /** Schedules the next try to connect the store, for its current `attempt`. */
  connectAt: (store: KeyStoreRecord, due: number) =>
    schedule('connect-key-store', store.id, { ...ofStore(store), attempt: store.attempt }, due),
  /** Schedules the next try to replace the password of a connected store. */
  rotatePasswordAt: (store: KeyStoreRecord, replaces: readonly number[], due: number) =>
    schedule('connect-key-store', store.id, { ...ofStore(store), attempt: store.attempt, replaces }, due),
  disconnectAt: (store: KeyStoreRecord, due: number) =>
    schedule('disconnect-key-store', store.id, { ...ofStore(store), attempt: store.attempt }, due),
  /** Schedules the erasure of deleted rows, which makes them unrecoverable from the database's files. */
  eraseAt: (due: number) => schedule(ERASE, 'store', {}, due),
};
