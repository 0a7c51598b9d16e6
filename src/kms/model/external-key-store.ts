/**
 * Defines the database rows of external key stores. An external key store is a custom key store whose KMS
 * keys also need an external key, which the server reaches through an XKS proxy.
 */

import type { ConnectionErrorCodeType } from '@lockholm/base/aws/shapes/kms';
import { type AccountRegion, accountRegionPrefix, PARTITION } from '@lockholm/base/ids';
import type { Binding } from '@lockholm/keys/engine/protocol/binding';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { defineIndex, defineTable, indexSource } from '@lockholm/platform/database/table';
import { type KeyRecord, keyTable } from './key.ts';

export interface ExternalStoreRecord extends AccountRegion {
  readonly id: string;
  readonly name: string;
  readonly type: 'EXTERNAL_KEY_STORE';
  /** Milliseconds since the epoch. */
  readonly created: number;
  /** `https://` and a host, without a port. */
  readonly endpoint: string;
  /** Ends in `/kms/xks/v1`. */
  readonly path: string;
  readonly accessKeyId: string;
  /** The encrypted secret access key, in base64. It is kept when the store is disconnected, as on AWS. */
  readonly token: string;
  /** There is no CONNECTING or DISCONNECTING state, because each of these changes takes a single commit. */
  readonly state: 'CONNECTED' | 'DISCONNECTED' | 'FAILED';
  /** Present only while the state is FAILED. */
  readonly error?: ConnectionErrorCodeType;
}
export type StoredExternalStore = Stored<ExternalStoreRecord>;
export type StoreName = AccountRegion & { readonly id: string };

/**
 * Returns the attributes (the binding) that tie an encrypted secret access key to one key store, so that it
 * cannot be decrypted for another.
 */
export const proxyCredentialBinding = ({ account, region, id }: StoreName): Binding => ({
  kind: 'store-credential',
  partition: PARTITION,
  account,
  region,
  keyId: id,
  materialId: '',
  keySpec: '',
  usage: 'kms-xks-proxy',
  origin: 'EXTERNAL_KEY_STORE',
});

/** External key stores: `<account>/<region>/<store id>`. */
export const externalStoreTable = defineTable<ExternalStoreRecord>({
  name: 'external-key-store',
  sinceSchema: 16,
  secret: {
    kind: 'store-credential',
    renewal: { byOwner: 'The proxy issues it. Its account calls UpdateCustomKeyStore with a new one.' },
  },
  backup: 'sync',
  isDeciding: true,
  onReset: 'keep',
  token: { binding: async ({ value }) => proxyCredentialBinding(value) },
  files: 'none',
  charges: toAccountOfId,
});

/** The external keys in use, each by one KMS key: `<account>/<region>/<store id>/<external key id>`. */
export const externalKeyTable = defineIndex<{ readonly keyId: string }>({
  name: 'external-key',
  sources: [
    indexSource(keyTable, ({ value: { account, region, id: keyId, inExternalStore: place } }) =>
      place ? [[externalKeyRowId({ account, region, id: place.id }, place.xksKeyId), { keyId }]] : [],
    ),
  ],
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/**
 * Returns the id of an external key's row. With an empty `xksKeyId`, that is the prefix of all rows of the
 * store.
 */
export const externalKeyRowId = (store: StoreName, xksKeyId: string): string =>
  `${accountRegionPrefix(store)}${store.id}/${xksKeyId}`;

/**
 * Returns the change that frees the external key of a KMS key for use by another KMS key. It is empty if
 * there is no external key. The key in the external key manager is untouched.
 */
export async function releaseExternalKey(rows: Rows, key: KeyRecord): Promise<RowsChange> {
  const { account, region, inExternalStore: place } = key;
  if (place === undefined) return {};
  const id = externalKeyRowId({ account, region, id: place.id }, place.xksKeyId);
  const stored = await rows.get(externalKeyTable, id);
  return stored === undefined ? {} : externalKeyTable.delete(stored);
}
