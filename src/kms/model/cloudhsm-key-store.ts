/**
 * Defines the database rows of CloudHSM key stores.
 *
 * A store is one row of the database table `key-store`, `<account>/<region>/<store id>`. The password of
 * `kmsuser`, with which the store logs in to its cluster, is in the table `store-credential`. It is stored as
 * a token: an encrypted blob that only the engine process can decrypt.
 */

import { createHash } from 'node:crypto';
import type { ConnectionErrorCodeType, ConnectionStateType } from '@lockholm/base/aws/shapes/kms';
import { randomUUID } from '@lockholm/base/crypto/random';
import { type AccountRegion, accountRegionPrefix, PARTITION } from '@lockholm/base/ids';
import { type Binding, encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { defineTable, joinChanges } from '@lockholm/platform/database/table';
import type { ExternalStoreRecord } from './external-key-store.ts';

/** The crypto user that Lockholm logs in as. The name is reserved for this purpose. */
export const KMS_USER = 'kmsuser';

/**
 * Records who can log in as `kmsuser`.
 * - `given`: Lockholm, and anyone else who has the password that the tenant supplied.
 * - `own`: only Lockholm, which generated the password when it connected.
 * - `discarded`: no one, as receipts that the HSMs have signed confirm.
 * - `unheard`: like `discarded`, but some HSMs have not confirmed yet. Lockholm keeps the password until they
 *   do.
 * - `destroyed`: Lockholm erased its copy, but no receipt confirms that the HSMs reject the password.
 */
export type Credential = KeptCredential | DiscardedCredential;

interface SomeCredential {
  /**
   * When Lockholm received or generated the password, in milliseconds since the epoch. Later backups may
   * contain its token.
   */
  readonly since: number;
}
interface KeptCredential extends SomeCredential {
  readonly state: 'given' | 'own' | 'destroyed';
}
export interface DiscardedCredential extends SomeCredential {
  readonly state: 'discarded' | 'unheard';
  /** The HSM's signed receipt (keys/hsm/protocol/receipts.ts), base64. */
  readonly receipt: string;
  /** The time in the receipt, in milliseconds since the epoch. */
  readonly time: number;
  /** The ids of the cluster's HSMs that may still accept the password. */
  readonly notReached: readonly string[];
  /** Receipts of HSMs that were asked later. */
  readonly later?: readonly string[];
}

export interface KeyStoreRecord extends AccountRegion {
  readonly id: string;
  readonly name: string;
  readonly type: 'AWS_CLOUDHSM';
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly clusterId: string;
  /**
   * The SHA-256 of the cluster certificate, hexadecimal. It is equal for clusters that share a backup
   * history.
   */
  readonly clusterCertificate: string;
  /**
   * The customer's CA certificate in PEM, as given when the store was created. If the cluster's certificate
   * is renewed, the cluster's current CA applies instead.
   */
  readonly trustAnchor: string;
  readonly state: ConnectionStateType;
  /** Present only while the state is FAILED. */
  readonly error?: ConnectionErrorCodeType;
  /**
   * The event id of the latest connect or disconnect call. A background job that was scheduled by an earlier
   * call does nothing.
   */
  readonly attempt: string;
  readonly credential: Credential;
}

/** A custom key store of either type. */
export type AnyKeyStore = KeyStoreRecord | ExternalStoreRecord;

/** CloudHSM key stores: `<account>/<region>/<store id>`. */
export const keyStoreTable = defineTable<KeyStoreRecord>({
  name: 'key-store',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});
export type StoredKeyStore = Stored<KeyStoreRecord>;

/** Returns the id of a key store's row. */
export const keyStoreRowId = (accountRegion: AccountRegion, id: string): string =>
  accountRegionPrefix(accountRegion) + id;

/** Like `replaceKeyStore`, but changes only the given members. */
export const putKeyStore = (stored: StoredKeyStore, change: Partial<KeyStoreRecord>): RowsChange =>
  replaceKeyStore(stored, { ...stored.value, ...change });

/** Returns the change that replaces a key store. It conflicts if the row was modified since it was read. */
export const replaceKeyStore = (stored: StoredKeyStore, value: KeyStoreRecord): RowsChange =>
  keyStoreTable.update(stored, value);

/** Generates a random id in AWS's format: `cks-` and 17 hexadecimal digits. */
export const newKeyStoreId = (): string =>
  `cks-${createHash('sha256').update(randomUUID()).digest('hex').slice(0, 17)}`;

/** Names a stored password. `next` is the password that a job is about to set in the HSMs, or has set. */
export type CredentialName = 'current' | 'next';
export interface CredentialRow {
  /** Base64. */
  readonly token: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
}

/**
 * Tokens of the passwords with which key stores log in: `<account>/<region>/<store id>/<current or next>`.
 */
export const credentialTable = defineTable<CredentialRow>({
  name: 'store-credential',
  sinceSchema: 16,
  secret: {
    kind: 'store-credential',
    renewal: { byOwner: 'A change interrupts the store’s keys. Its account disconnects and connects it.' },
  },
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: {
    async binding({ id }, rows) {
      const end = id.lastIndexOf('/');
      const owner = await rows.get(keyStoreTable, id.slice(0, end));
      return owner && credentialBinding(owner.value);
    },
  },
  files: 'none',
  charges: toAccountOfId,
});

/** Returns the id of the row that holds one of a store's passwords. */
export const credentialRowId = (
  store: AccountRegion & { readonly id: string },
  name: CredentialName,
): string => `${accountRegionPrefix(store)}${store.id}/${name}`;

/** Returns the change that inserts or replaces a password. */
export async function putCredential(
  rows: Rows,
  store: AccountRegion & { readonly id: string },
  name: CredentialName,
  value: CredentialRow,
): Promise<RowsChange> {
  const id = credentialRowId(store, name);
  return credentialTable.upsert(id, await rows.get(credentialTable, id), value);
}

/**
 * Returns the change that deletes the named passwords. After the commit, the caller must erase the deleted
 * rows.
 */
export async function dropCredentials(
  rows: Rows,
  store: AccountRegion & { readonly id: string },
  names: readonly CredentialName[],
): Promise<RowsChange> {
  const found = names.map(async (name) => {
    const stored = await rows.get(credentialTable, credentialRowId(store, name));
    return stored === undefined ? {} : credentialTable.delete(stored);
  });
  return joinChanges(await Promise.all(found));
}

/** Returns the attributes (the binding) that tie a password's token to one key store. */
export const credentialBinding = ({
  account,
  region,
  id,
}: AccountRegion & { readonly id: string }): Binding => ({
  kind: 'store-credential',
  partition: PARTITION,
  account,
  region,
  keyId: id,
  materialId: '',
  keySpec: '',
  usage: KMS_USER,
  origin: 'AWS_CLOUDHSM',
});

/** Returns `credentialBinding` in the encoding that the engine expects. */
export const encodedCredentialBinding = (store: AccountRegion & { readonly id: string }): Buffer =>
  encodeBinding(credentialBinding(store));

/** Returns whether the keys of the store can be used. */
export const isConnected = ({ state }: AnyKeyStore): boolean => state === 'CONNECTED';

/** Returns whether Lockholm holds a password that it may use to connect to the cluster. */
export const holdsCredential = ({ credential }: KeyStoreRecord): boolean =>
  credential.state === 'given' || credential.state === 'own';
