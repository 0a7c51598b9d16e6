/**
 * Responses include a key material id only if the key can rotate and KMS holds its material. AWS has none for
 * keys in custom key stores (KMS API reference, "KeyMetadata", CurrentKeyMaterialId), so theirs appear only
 * in the journal and in ciphertexts.
 */
import { keySpecs } from '../../../../base/aws/key-specs.ts';
import type { KeyRecord } from '../key.ts';

/** Returns `{ [name]: materialId }`, or an empty object if AWS omits the id for this key. */
export const materialIdMember = <Name extends string>(
  key: Pick<KeyRecord, 'origin' | 'keySpec'>,
  materialId: string,
  name: Name,
): Partial<Readonly<Record<Name, string>>> =>
  key.origin === 'AWS_CLOUDHSM' || key.origin === 'EXTERNAL_KEY_STORE' || !keySpecs[key.keySpec].rotates
    ? {}
    : ({ [name]: materialId } as Record<Name, string>);
