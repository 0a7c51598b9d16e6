/**
 * Rotates KMS keys, and defines the rotation period and limits (KMS developer guide, "Rotating AWS KMS
 * keys").
 */

import { MAX_ON_DEMAND_ROTATIONS } from '@lockholm/base/aws/key-specs';
import { DAY_MS } from '@lockholm/base/clock';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Kms } from '../dependencies.ts';
import { invalidState, limitExceeded } from '../errors.ts';
import { arnOf, isToBeDeleted, type KeyRecord, type Material, type Rotation } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { isInAllRegions } from './imported-material.ts';
import { materialIdOf, putMaterial, type When } from './new-material.ts';
import { relatedKeys, replaceWithRelatedKeys } from './related-keys.ts';
import { putReplicated } from './replica.ts';

export const DEFAULT_ROTATION_DAYS = 365;

/** Returns the time one period after `from`, in milliseconds since the epoch. */
export const rotationDue = (from: number, periodInDays: number): number => from + periodInDays * DAY_MS;

/** Returns whether automatic rotation is active. It is suspended while a deletion is pending. */
export const rotates = (key: KeyRecord): boolean => key.rotation.enabled && !isToBeDeleted(key);

export const hasOnDemandRotationLeft = (key: KeyRecord): boolean =>
  key.onDemandRotations < MAX_ON_DEMAND_ROTATIONS;

/** Throws LimitExceededException if the key has used all its on-demand rotations. */
export function requireOnDemandRotationLeft(key: KeyRecord): void {
  if (!hasOnDemandRotationLeft(key))
    throw limitExceeded(
      'The on-demand rotations limit has been reached for the given keyId. ' +
        `No more on-demand rotations can be performed for this key: ${arnOf(key)}`,
    );
}

/**
 * Returns the change that makes the pending imported material current. For a multi-Region key, it rejects
 * unless the primary key and all replicas have that material. Older material is kept. The error message is
 * AWS's, as other projects report it.
 */
export async function rotateToPendingMaterial(stored: StoredKey, kms: Kms, when: When) {
  const key = stored.value;
  const pending = key.materials.find(({ state }) => state === 'PENDING_ROTATION');
  const related = await relatedKeys(key, kms);
  if (pending === undefined || !isInAllRegions(pending, related, when.time))
    throw invalidState(`No available key material pending rotation for the key: ${arnOf(key)}.`);
  const rotation = { type: 'ON_DEMAND', date: when.time } as const;
  const materials = key.materials.map(
    (material): Material =>
      material === pending
        ? { ...material, state: 'CURRENT', rotation }
        : { ...material, state: 'NON_CURRENT' },
  );
  const changed = { materials, onDemandRotations: key.onDemandRotations + 1 };
  return { key: { ...key, ...changed }, change: await replaceWithRelatedKeys(stored, changed, kms) };
}

/**
 * Generates new current material, and returns the change that stores it for the key and its replicas.
 * Older material is kept to decrypt existing ciphertexts.
 */
export async function rotateMaterial(
  kms: Kms,
  stored: StoredKey,
  type: 'AUTOMATIC' | 'ON_DEMAND',
  when: When,
  cause: Pick<Material, 'sealGeneration'> = {},
): Promise<{ readonly key: KeyRecord; readonly change: RowsChange }> {
  const key = stored.value;
  const made = await kms.generator.create(key);
  const previous = key.materials.map((material): Material => ({ ...material, state: 'NON_CURRENT' }));
  const current: Material = {
    id: materialIdOf(made),
    created: when.time,
    state: 'CURRENT',
    rotation: { type, date: when.time },
    ...cause,
  };
  const changed = {
    materials: [...previous, current],
    rotation: type === 'AUTOMATIC' ? afterAutomatic(key.rotation, when.time) : key.rotation,
    onDemandRotations: key.onDemandRotations + (type === 'ON_DEMAND' ? 1 : 0),
  };
  return {
    key: { ...key, ...changed },
    change: joinChanges(
      await replaceWithRelatedKeys(stored, changed, kms),
      putMaterial(key, made, when),
      ...(await Promise.all(
        (await relatedKeys(key, kms)).map(({ value }) => putReplicated(value, made, kms, when)),
      )),
    ),
  };
}

const afterAutomatic = (rotation: Rotation, time: number): Rotation => ({
  ...rotation,
  next: rotationDue(time, rotation.periodInDays),
});
