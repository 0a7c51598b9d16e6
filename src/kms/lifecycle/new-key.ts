/**
 * Builds the database changes that create a KMS key of each origin. They insert the key's database row and,
 * unless the material will be imported, record its first material and the lineage (history) of that material.
 */

import type { KeyKind } from '@lockholm/base/aws/key-specs';
import { type AccountRegion, type KeyId, keyArn, newKeyId } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms, KmsCall } from '../dependencies.ts';
import { externalKeyInUse } from '../errors.ts';
import { rethrowFor } from '../key-stores/external/failures.ts';
import { keyStoreTable, type StoredKeyStore } from '../model/cloudhsm-key-store.ts';
import {
  externalKeyRowId,
  externalKeyTable,
  externalStoreTable,
  type StoredExternalStore,
} from '../model/external-key-store.ts';
import type { KeyRecord } from '../model/key.ts';
import { putNewKey } from '../model/key-writes.ts';
import { recordGeneratedInHsm } from '../model/lineage.ts';
import { materialIdOf, putMaterial, type When } from './new-material.ts';
import { DEFAULT_ROTATION_DAYS, rotationDue } from './rotation.ts';

export const SYMMETRIC = { keySpec: 'SYMMETRIC_DEFAULT', usage: 'ENCRYPT_DECRYPT' } as const;

export type NewKeyTraits = AccountRegion &
  KeyKind &
  Pick<KeyRecord, 'manager' | 'description' | 'multiRegion' | 'policy' | 'tags'> & {
    /** Default: a random id. */
    readonly id?: KeyId;
  };

/** A key, and the change that stores it. */
export interface NewKey {
  readonly record: KeyRecord;
  readonly change: RowsChange;
}

/**
 * The delay before checking for an orphaned HSM key, which is left if the KMS key is never committed. It
 * exceeds the duration of any CreateKey call.
 */
const ORPHAN_MS = 10 * 60_000;

/**
 * Generates a key of origin AWS_KMS, and returns the change that stores it. `rotate` enables automatic
 * rotation.
 */
export function newKey(kms: Kms, traits: NewKeyTraits, when: When, rotate = false): Promise<NewKey> {
  return newKeyInEngine(kms, withOwnOrigin(traits), when, rotate);
}

/** Like `newKey`, with material that the caller chose, which only a development server allows. */
export const newChosenKey = (
  kms: Kms,
  traits: NewKeyTraits,
  when: When,
  material: Uint8Array,
): Promise<NewKey> => newKeyInEngine(kms, withOwnOrigin(traits), when, false, material);

const withOwnOrigin = (traits: NewKeyTraits) =>
  ({ id: newKeyId(traits.multiRegion), ...traits, origin: 'AWS_KMS' }) as const;

async function newKeyInEngine(
  kms: Kms,
  base: NewKeyTraits & Pick<KeyRecord, 'id' | 'origin' | 'inExternalStore'>,
  when: When,
  rotate: boolean,
  chosen?: Uint8Array,
): Promise<NewKey> {
  const made = await kms.generator.create(base, chosen);
  const record: KeyRecord = {
    ...base,
    created: when.time,
    state: 'Enabled',
    materials: [{ id: materialIdOf(made), created: when.time, state: 'CURRENT' }],
    ...initialRotation(rotate, when),
  };
  return { record, change: joinChanges(putNewKey(record), putMaterial(record, made, when)) };
}

/** Builds a key of origin EXTERNAL, whose material is still to be imported. */
export function newEmptyKey(traits: NewKeyTraits, when: When) {
  const record: KeyRecord = {
    id: newKeyId(traits.multiRegion),
    ...traits,
    origin: 'EXTERNAL',
    created: when.time,
    state: 'PendingImport',
    materials: [],
    ...initialRotation(false, when),
  };
  return { record, change: putNewKey(record) };
}

/** Generates a key in the HSMs of a custom key store, and returns the change that records it. */
export async function newKeyInStore(
  kms: Kms,
  traits: NewKeyTraits,
  store: StoredKeyStore,
  when: When,
): Promise<NewKey> {
  const id = traits.id ?? newKeyId(false);
  const isIdChosen = traits.id !== undefined;
  // Schedule the cleanup first, in case the key is created in the HSMs but its row is never committed.
  await kms.rows.commit(kms.timers.dropOrphanAt(store.value, id, when.time + ORPHAN_MS, isIdChosen));
  const { materialId, handle, lineage } = await kms.storeBackend.create(store.value, id, { isIdChosen });
  await kms.clusters.awaitBackup(store.value, store.value.clusterId, handle);
  kms.keyStores.keys.add(store.value, id);
  const record: KeyRecord = {
    id,
    ...traits,
    origin: 'AWS_CLOUDHSM',
    inStore: { id: store.value.id, handle, lineage },
    created: when.time,
    state: 'Enabled',
    materials: [{ id: materialIdOf({ materialId }), created: when.time, state: 'CURRENT' }],
    ...initialRotation(false, when),
  };
  // Fail the commit if the store has changed meanwhile, for example by a disconnect.
  const unchanged = keyStoreTable.expect(store);
  const made = recordGeneratedInHsm(record, materialId, { clusterId: store.value.clusterId, lineage }, when);
  return { record, change: joinChanges(putNewKey(record), made, unchanged) };
}

/**
 * Generates the engine's material for a key in an external key store, if the proxy has a suitable external
 * key.
 */
export async function newKeyInExternalStore(
  kms: Kms,
  traits: NewKeyTraits,
  { stored, xksKeyId }: { readonly stored: StoredExternalStore; readonly xksKeyId: string },
  call: KmsCall,
): Promise<NewKey> {
  const store = stored.value;
  const rowId = externalKeyRowId(store, xksKeyId);
  if ((await kms.rows.get(externalKeyTable, rowId)) !== undefined)
    throw externalKeyInUse(
      `Another KMS key of custom key store ${store.id} has the external key ${xksKeyId}.`,
    );
  const id = traits.id ?? newKeyId(false);
  await kms.proxies.checkKey({ store, xksKeyId, keyArn: keyArn(store, id), call }).catch(rethrowFor('key'));
  const place = { origin: 'EXTERNAL_KEY_STORE', inExternalStore: { id: store.id, xksKeyId } } as const;
  const { record, change } = await newKeyInEngine(kms, { ...traits, id, ...place }, call, false);
  const claim = externalKeyTable.insert(rowId, { keyId: id });
  return { record, change: joinChanges(change, claim, externalStoreTable.expect(stored)) };
}

/** Returns the rotation fields of a new key. */
const initialRotation = (enabled: boolean, { time }: When) => ({
  rotation: {
    enabled,
    periodInDays: DEFAULT_ROTATION_DAYS,
    next: rotationDue(time, DEFAULT_ROTATION_DAYS),
  },
  onDemandRotations: 0,
});
