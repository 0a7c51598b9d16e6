import type { KeyMaterialState, RotationsListEntry } from '@lockholm/base/aws/shapes/kms';
import { isInAllRegions, isUsableMaterial } from '../lifecycle/imported-material.ts';
import { relatedKeys } from '../lifecycle/related-keys.ts';
import { arnOf, type KeyRecord, type Material } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { onKey } from '../operation.ts';
import { pageOf } from './shared/paging.ts';

/**
 * Lists a key's completed rotations, or all its key material, oldest first. Source: KMS API reference,
 * "ListKeyRotations".
 */
export const listKeyRotations = onKey('ListKeyRotations', {
  key: 'KeyId',
  forms: 'id-or-arn',
  origins: ['AWS_KMS', 'EXTERNAL'],
  state: 'any',
  readOnly: true,
  audit: ['KeyId', 'IncludeKeyMaterial', 'Limit', 'Marker'],
  async run(input, call, { value: key }, kms) {
    const all = input.IncludeKeyMaterial === 'ALL_KEY_MATERIAL';
    const materials = all ? key.materials : key.materials.filter(({ rotation }) => rotation !== undefined);
    const { items, ...rest } = await pageOf(
      materials.map((material, i) => ({ material, place: placeOf(material, i) })),
      `${all ? 'material' : 'rotations'} of ${key.id}`,
      input,
      { default: 100, max: 1000 },
      ({ place }) => place,
    );
    const related = await relatedKeys(key, kms);
    const entries = items.map(({ material }) => ({
      ...entry(key, material, call.time),
      KeyMaterialState: stateOf(material, related, call.time),
    }));
    return { Rotations: entries, ...rest };
  },
});

/** Returns the sort key of a material: its creation time, then its position in the list. */
const placeOf = ({ created }: Material, index: number): string =>
  [created, index].map((part) => String(part).padStart(15, '0')).join('/');

const entry = (key: KeyRecord, material: Material, time: number): RotationsListEntry => ({
  KeyId: arnOf(key),
  KeyMaterialId: material.id,
  ...importedMembers(material, time),
  ...(material.rotation !== undefined && {
    RotationDate: material.rotation.date,
    RotationType: material.rotation.type,
  }),
});

/**
 * Returns the state to show for a material. A multi-Region key can rotate to an imported material only when
 * the primary key and all replicas have that material.
 */
function stateOf(material: Material, related: readonly StoredKey[], time: number): KeyMaterialState {
  const isAwaited = material.state === 'PENDING_ROTATION' && related.length > 0;
  return isAwaited && !isInAllRegions(material, related, time)
    ? 'PENDING_MULTI_REGION_IMPORT_AND_ROTATION'
    : material.state;
}

function importedMembers(material: Material, time: number): RotationsListEntry {
  const { imported } = material;
  if (imported === undefined) return {};
  const { validTo, description } = imported;
  const described = description === undefined ? {} : { KeyMaterialDescription: description };
  if (!isUsableMaterial(material, time)) return { ImportState: 'PENDING_IMPORT', ...described };
  return {
    ImportState: 'IMPORTED',
    ...described,
    ...(validTo === undefined
      ? { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' }
      : { ExpirationModel: 'KEY_MATERIAL_EXPIRES', ValidTo: validTo }),
  };
}
