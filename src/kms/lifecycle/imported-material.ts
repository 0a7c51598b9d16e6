/**
 * Computes the state of keys with imported material (KMS developer guide, "Importing key material"). Such a
 * key can be used as long as all material that is permanently associated with it is present.
 *
 * Material is unusable from the moment it expires, even if it is not erased yet. The job that erases it is
 * held back while the system clock may be wrong, and that delay must not extend the material's life.
 */
import type { MaterialId } from '@lockholm/base/ids';
import {
  type ImportedMaterial,
  isToBeDeleted,
  type KeyRecord,
  type Material,
  type StoredKeyState,
} from '../model/key.ts';
import { isReplica } from './related-keys.ts';

/** Returns whether the material is permanently associated with its key: it is or was the current material. */
export const isPermanent = ({ state }: Material): boolean => state !== 'PENDING_ROTATION';

/** Returns false for imported material that is absent or has expired by `time`. */
export const isUsableMaterial = ({ imported }: Material, time: number): boolean =>
  imported === undefined || (imported.present && (imported.validTo ?? Number.POSITIVE_INFINITY) > time);

/** Returns whether a material is usable in the key and, for a multi-Region key, in all its other Regions. */
export const isInAllRegions = (
  material: Material,
  related: readonly { readonly value: KeyRecord }[],
  time: number,
): boolean =>
  isUsableMaterial(material, time) &&
  related.every(({ value }) =>
    value.materials.some((each) => each.id === material.id && isUsableMaterial(each, time)),
  );

const hasAllMaterial = ({ materials }: Pick<KeyRecord, 'materials'>, time: number): boolean =>
  materials.some(isPermanent) &&
  materials.every((each) => !isPermanent(each) || isUsableMaterial(each, time));

/**
 * Returns the key's state at `time` (milliseconds since the epoch), allowing for missing or expired material.
 * `stateOf` in key-states.ts also considers the custom key store.
 */
export function importedState(key: KeyRecord, time: number): StoredKeyState {
  if (key.origin !== 'EXTERNAL' || isToBeDeleted(key) || hasAllMaterial(key, time)) return key.state;
  return 'PendingImport';
}

/** Returns the key in the given state, or in PendingImport if it lacks material that this state requires. */
export function withState(key: KeyRecord, state: Exclude<StoredKeyState, 'PendingImport'>): KeyRecord {
  // The time 0 ignores expiry, so only material that was actually removed counts as missing.
  const missing = key.origin === 'EXTERNAL' && !isToBeDeleted({ state }) && !hasAllMaterial(key, 0);
  return { ...key, state: missing ? 'PendingImport' : state };
}

/**
 * Returns the key after a material was deleted or expired. The material stays listed, awaiting reimport.
 * Material that was pending rotation is dropped instead, except that a replica lists it as long as its
 * primary key does.
 */
export function withoutMaterial(key: KeyRecord, id: MaterialId, why: 'deleted' | 'expired'): KeyRecord {
  const materials = key.materials.flatMap((each) => {
    if (each.id !== id) return [each];
    return isPermanent(each) || isReplica(key) ? [{ ...each, imported: absent(each.imported, why) }] : [];
  });
  const kept = { ...key, materials };
  return key.state === 'PendingImport' ? kept : withState(kept, key.state);
}

/**
 * The record of a material that was removed: with its description, and the date of its expiry if that was the
 * reason.
 */
const absent = (imported: ImportedMaterial | undefined, why: 'deleted' | 'expired'): ImportedMaterial => ({
  present: false,
  ...(why === 'expired' && imported?.validTo !== undefined && { expired: imported.validTo }),
  ...(imported?.description === undefined ? {} : { description: imported.description }),
});

/**
 * Returns the key after an import. New material becomes current if it is the first, and otherwise pending
 * rotation.
 */
export function withMaterial(
  key: KeyRecord,
  id: MaterialId,
  imported: ImportedMaterial,
  time: number,
): KeyRecord {
  const known = key.materials.some((each) => each.id === id);
  const state = key.materials.length === 0 ? 'CURRENT' : 'PENDING_ROTATION';
  const materials: readonly Material[] = known
    ? key.materials.map((each) => (each.id === id ? { ...each, imported } : each))
    : [...key.materials, { id, created: time, state, imported }];
  const kept = { ...key, materials };
  return importedState(key, time) === 'PendingImport' ? withState(kept, 'Enabled') : kept;
}
