/** Creates the replica of a multi-Region key, and gives replicas the key material of their primary key. */

import type { Region } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import { materialRowId, materialTable } from '../material/rows.ts';
import type { NewMaterial, TokenMaterial } from '../model/backend.ts';
import type { KeyRecord } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { putNewKey } from '../model/key-writes.ts';
import { fingerprintOf, recordReplicated } from '../model/lineage.ts';
import { withoutDeletion } from './deletion.ts';
import { withState } from './imported-material.ts';
import { storedMaterial, type When } from './new-material.ts';
import { regionsOf, replaceWithRelatedKeys, withReplica, withSharedFields } from './related-keys.ts';

export type ReplicaTraits = { readonly region: Region } & Pick<KeyRecord, 'description' | 'policy' | 'tags'>;

/**
 * Builds a replica's record. `traits` are the properties that it does not share with the primary key.
 * Imported material is not copied: it must be imported into the replica too.
 */
export function replicaOf(primary: KeyRecord, traits: ReplicaTraits, time: number): KeyRecord {
  const { grants: _, ...key } = withoutDeletion(primary);
  const regions = withReplica(regionsOf(primary), traits.region);
  const replica = { ...key, ...withSharedFields([], { ...key, regions }), ...traits, created: time };
  return withState(replica, 'Enabled');
}

/**
 * Returns the change that stores the replica with its key material, and adds its Region to the primary key
 * and the other replicas.
 */
export async function putReplica(
  kms: Kms,
  primary: StoredKey,
  replica: KeyRecord,
  when: When,
): Promise<RowsChange> {
  const { regions = regionsOf(replica) } = replica;
  const materials = replica.origin === 'EXTERNAL' ? [] : await materialsOf(kms, primary.value);
  const copied = materials.map((material) => putReplicated(replica, material, kms, when));
  return joinChanges(
    await replaceWithRelatedKeys(primary, { regions }, kms),
    putNewKey(replica),
    ...(await Promise.all(copied)),
  );
}

async function materialsOf(kms: Kms, key: KeyRecord): Promise<readonly NewMaterial[]> {
  const held = await Promise.all(
    key.materials.map(async ({ id }) => requireToken(key, await kms.materials.find(key, id))),
  );
  const tokens = await kms.generator.copy(held);
  const copies = held.map(async ({ materialId }, i) => ({
    materialId,
    token: tokens[i] ?? Buffer.alloc(0),
    fingerprint: await fingerprintOf(kms.rows, key, materialId),
  }));
  return Promise.all(copies);
}

function requireToken(
  key: KeyRecord,
  material: Awaited<ReturnType<Kms['materials']['find']>>,
): TokenMaterial {
  if (material?.backend !== 'engine') throw new Error(`key material of ${key.id} is not in the store`);
  return material;
}

/**
 * Returns the change that stores a replica's copy of one material, with a record of the copy in the
 * material's history.
 */
export const putReplicated = async (
  replica: KeyRecord,
  material: NewMaterial,
  kms: Kms,
  when: When,
): Promise<RowsChange> =>
  joinChanges(
    materialTable.insert(materialRowId(replica, material.materialId), storedMaterial(material)),
    await recordReplicated(kms.rows, replica, material, when),
  );
