/**
 * Generates data keys and data key pairs, for the GenerateDataKey and GenerateDataKeyPair operations and
 * their WithoutPlaintext variants.
 */
import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import { supportedSpec } from '@lockholm/base/aws/key-specs';
import type { DataKeyPairSpec, DataKeySpec } from '@lockholm/base/aws/shapes/kms';
import type { Kms, KmsCall } from '../../dependencies.ts';
import { invalidKeyUsage, unsupported, validationError } from '../../errors.ts';
import type { KeyWith } from '../../model/backend.ts';
import { arnOf, type KeyRecord } from '../../model/key.ts';
import { encodeNewContext, throwDryRunSucceeded, useCurrentMaterial } from './key-use.ts';

/**
 * Whether the plaintext is returned, and whether it is encrypted to the public key of a `Recipient`, such as
 * a Nitro enclave.
 */
interface DataKeyDelivery {
  readonly withPlaintext: boolean;
  readonly recipient?: Uint8Array;
}

interface DataKeyRequest {
  readonly KeySpec?: DataKeySpec | undefined;
  readonly NumberOfBytes?: number | undefined;
  readonly EncryptionContext?: EncryptionContext | undefined;
  readonly DryRun?: boolean | undefined;
}

const DATA_KEY_BYTES: Readonly<Record<DataKeySpec, number>> = { AES_128: 16, AES_256: 32 };

/** Throws ValidationException unless exactly one of KeySpec and NumberOfBytes is given. */
export function requireOneLength({ KeySpec: spec, NumberOfBytes: bytes }: DataKeyRequest): void {
  if ((spec === undefined) === (bytes === undefined))
    throw validationError('Please specify either number of bytes or key spec.');
}

/**
 * Generates a data key and encrypts it under `key`. Rejects with InvalidKeyUsageException if `key` is
 * asymmetric.
 */
export async function generateDataKeyUnder(
  key: KeyRecord,
  input: DataKeyRequest,
  call: KmsCall,
  kms: Kms,
  delivery: DataKeyDelivery,
) {
  requireSymmetric(key);
  const length = dataKeyLength(input);
  const context = encodeNewContext(input.EncryptionContext);
  if (input.DryRun === true) return throwDryRunSucceeded();
  return useCurrentMaterial(key, { use: 'generateDataKey', length, context, ...delivery }, call, kms);
}

/** Returns the requested length in bytes. */
const dataKeyLength = ({ KeySpec: spec, NumberOfBytes: bytes = 0 }: DataKeyRequest): number =>
  spec === undefined ? bytes : DATA_KEY_BYTES[spec];

interface DataKeyPairRequest {
  readonly KeyPairSpec: DataKeyPairSpec;
  readonly EncryptionContext?: EncryptionContext | undefined;
  readonly DryRun?: boolean | undefined;
}

/** Generates a data key pair under `key`, which must be symmetric and not in a custom key store. */
export async function generateDataKeyPairUnder(
  key: KeyRecord,
  { KeyPairSpec: keyPairSpec, EncryptionContext: given, DryRun }: DataKeyPairRequest,
  call: KmsCall,
  kms: Kms,
  delivery: DataKeyDelivery,
) {
  requireSymmetric(key);
  if (key.origin === 'AWS_CLOUDHSM' || key.origin === 'EXTERNAL_KEY_STORE')
    throw unsupported(`${arnOf(key)} origin is ${key.origin} which is not valid for this operation.`);
  if (supportedSpec(keyPairSpec) === undefined)
    throw unsupported(`Data key pairs of spec ${keyPairSpec} are not supported.`);
  const context = encodeNewContext(given);
  if (DryRun === true) return throwDryRunSucceeded();
  const request = { use: 'generateDataKeyPair', keyPairSpec, context, ...delivery } as const;
  return useCurrentMaterial<'generateDataKeyPair'>(key, request, call, kms);
}

function requireSymmetric(key: KeyRecord): asserts key is KeyWith<'generateDataKey'> {
  if (key.keySpec !== 'SYMMETRIC_DEFAULT')
    throw invalidKeyUsage('You cannot generate a data key with an asymmetric CMK');
}
