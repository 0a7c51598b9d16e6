/** Finds what a reimport would change: KMS replaces the material's expiry, and may enable the key. */
import { keySpecs } from '../../../src/base/aws/key-specs.ts';
import { isAccessDenied } from '../api/error.ts';
import { type KeyMetadata, kms, type RotationsListEntry } from '../api/kms.ts';

type Material = Pick<RotationsListEntry, 'KeyMaterialId' | 'ValidTo'> & {
  /** True if the user may not list the key's materials, any of which may have an expiry. */
  readonly isUnknown?: boolean;
};

export type ImportTarget = Material & {
  /** True if the key lacks material. KMS does not remember whether such a key was disabled. */
  readonly enablesKey?: boolean;
};

export async function reimportTarget(
  KeyId: string,
  selectedId: string | undefined,
  signal: AbortSignal | undefined,
): Promise<ImportTarget> {
  const { KeyMetadata: key = { KeyId } } = await kms.call('DescribeKey', { KeyId }, { signal });
  return { ...(await findMaterial(key, selectedId, signal)), enablesKey: key.KeyState === 'PendingImport' };
}

async function listMaterials(
  KeyId: string,
  signal: AbortSignal | undefined,
): Promise<readonly RotationsListEntry[]> {
  const input = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL', Limit: 1000 } as const;
  return (await kms.call('ListKeyRotations', input, { signal })).Rotations ?? [];
}

/**
 * Returns the material that a reimport is for: the selected one, or else a missing one, or else the current
 * one. Only KMS can tell which material a file contains, so the request names it, and KMS refuses any other.
 * Without a selection and without any expiry to lose, it names none, and KMS accepts each of them.
 */
async function findMaterial(
  { KeyId, KeySpec = 'SYMMETRIC_DEFAULT', CurrentKeyMaterialId, ValidTo }: KeyMetadata,
  selectedId: string | undefined,
  signal: AbortSignal | undefined,
): Promise<Material> {
  if (!keySpecs[KeySpec].rotates)
    return ValidTo === undefined ? {} : { ValidTo, KeyMaterialId: CurrentKeyMaterialId };
  const materials = await listMaterials(KeyId, signal).catch((error: unknown) => {
    if (!isAccessDenied(error)) throw error;
  });
  // DescribeKey is no substitute. It has only the earliest expiry, and omits material that awaits rotation.
  if (materials === undefined) return { isUnknown: CurrentKeyMaterialId !== undefined };
  if (selectedId === undefined && materials.every((each) => each.ValidTo === undefined)) return {};
  return (
    materials.find(({ KeyMaterialId }) => KeyMaterialId === selectedId) ??
    materials.find(({ ImportState }) => ImportState === 'PENDING_IMPORT') ??
    materials.find(({ KeyMaterialState }) => KeyMaterialState === 'CURRENT') ??
    {}
  );
}
