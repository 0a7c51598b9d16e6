/**
 * Builds the requests for encryption and decryption that go to the engine or a key store (the backend), and
 * checks the limits of each algorithm. SYMMETRIC_DEFAULT binds an encryption context. RSAES-OAEP has no
 * context, and accepts only short plaintexts (KMS API reference, "Encrypt").
 */
import { canonicalContext, type EncryptionContext } from '@lockholm/base/aws/encryption-context';
import { keySpecs } from '@lockholm/base/aws/key-specs';
import type { EncryptionAlgorithmSpec } from '@lockholm/base/aws/shapes/kms';
import type { ServiceError } from '@lockholm/base/errors';
import { EngineError } from '@lockholm/keys/engine/protocol/messages';
import { validationError } from '../../errors.ts';
import type { DecryptionRequest, EncryptionRequest } from '../../model/backend.ts';
import type { KeyRecord } from '../../model/key.ts';
import { encodeNewContext } from './key-use.ts';

const SYMMETRIC = 'SYMMETRIC_DEFAULT';

interface EncryptionParameters {
  readonly algorithm: EncryptionAlgorithmSpec;
  readonly context: EncryptionContext | undefined;
}

/**
 * Builds the backend request for a new ciphertext. Throws ValidationException if the context is not allowed.
 */
export function encryptionRequest({ algorithm, context }: EncryptionParameters): EncryptionRequest {
  if (algorithm === SYMMETRIC) return { use: 'encrypt', context: encodeNewContext(context) };
  requireNoContext(context);
  return { use: 'rsaEncrypt', algorithm };
}

/**
 * Builds the backend request to decrypt; `check` marks a dry run. Throws ValidationException for RSA with a
 * context.
 */
export function decryptionRequest(
  { algorithm, context }: EncryptionParameters,
  ciphertext: Uint8Array,
  check: boolean,
): DecryptionRequest {
  if (algorithm === SYMMETRIC)
    return { use: 'decrypt', ciphertext, context: canonicalContext(context), check };
  requireNoContext(context);
  return { use: 'rsaDecrypt', algorithm, ciphertext, check };
}

function requireNoContext(context: EncryptionContext | undefined): void {
  if (context !== undefined && Object.keys(context).length > 0)
    throw validationError('EncryptionContext is not supported with an asymmetric KMS key.');
}

/** The bytes that OAEP padding needs in addition to two hashes (RFC 8017, section 7.1.1). */
const OAEP_OVERHEAD = 2;
const HASH_SIZES: Readonly<Partial<Record<EncryptionAlgorithmSpec, number>>> = {
  RSAES_OAEP_SHA_1: 20,
  RSAES_OAEP_SHA_256: 32,
};

/** Throws ValidationException if `length` bytes are too many for RSAES-OAEP with this key. */
export function requirePlaintextSize(
  key: KeyRecord,
  algorithm: EncryptionAlgorithmSpec,
  length: number,
): void {
  const max = longestPlaintext(key, algorithm);
  if (max !== undefined && length > max) throw tooLong(key, algorithm, max);
}

/**
 * Awaits a ReEncrypt, and converts the engine's refusal into the error for a plaintext that is too long for
 * RSA. The size cannot be checked beforehand, because only the engine sees the plaintext.
 */
export async function explainSizeLimit<T>(
  work: Promise<T>,
  key: KeyRecord,
  algorithm: EncryptionAlgorithmSpec,
): Promise<T> {
  try {
    return await work;
  } catch (error) {
    const max = longestPlaintext(key, algorithm);
    if (max === undefined || !(error instanceof EngineError && error.code === 'refused')) throw error;
    throw tooLong(key, algorithm, max);
  }
}

/** Returns the limit in bytes, or undefined for SYMMETRIC_DEFAULT. */
function longestPlaintext({ keySpec }: KeyRecord, algorithm: EncryptionAlgorithmSpec): number | undefined {
  const hash = HASH_SIZES[algorithm];
  return hash === undefined ? undefined : keySpecs[keySpec].size / 8 - 2 * hash - OAEP_OVERHEAD;
}

const tooLong = ({ keySpec }: KeyRecord, algorithm: EncryptionAlgorithmSpec, max: number): ServiceError =>
  validationError(
    `Algorithm ${algorithm} and key spec ${keySpec} cannot encrypt data larger than ${max} bytes.`,
  );
