/**
 * Decides whether a KMS response includes the key material id.
 *
 * The id is included only if the key can rotate and is not in a custom key store. AWS returns no id for keys
 * in custom key stores (KMS API reference, "KeyMetadata", CurrentKeyMaterialId), so the material ids of those
 * keys appear only in the audit log and in ciphertexts.
 */
import { keySpecs } from '@lockholm/base/aws/key-specs';
import type { KeyRecord } from '../../model/key.ts';

/** Returns `{ [name]: materialId }`, or an empty object if AWS omits the id for this key. */
export const materialIdMember = <Name extends string>(
  key: Pick<KeyRecord, 'origin' | 'keySpec'>,
  materialId: string,
  name: Name,
): Partial<Readonly<Record<Name, string>>> =>
  key.origin === 'AWS_CLOUDHSM' || key.origin === 'EXTERNAL_KEY_STORE' || !keySpecs[key.keySpec].rotates
    ? {}
    : ({ [name]: materialId } as Record<Name, string>);
