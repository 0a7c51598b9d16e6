/**
 * The messages that each signing algorithm accepts (KMS API reference, "Sign", MessageType and
 * SigningAlgorithm).
 */
import type { MessageType, SigningAlgorithmSpec } from './shapes/kms.ts';

/** The size in bytes that a message must have, keyed by message type. An absent type is not accepted. */
type MessageSizes = Readonly<Partial<Record<MessageType, number | 'any'>>>;

const sha256 = { RAW: 'any', DIGEST: 32 } as const;
const sha384 = { RAW: 'any', DIGEST: 48 } as const;
const sha512 = { RAW: 'any', DIGEST: 64 } as const;

const messageSizes: Readonly<Record<SigningAlgorithmSpec, MessageSizes>> = {
  RSASSA_PSS_SHA_256: sha256,
  RSASSA_PSS_SHA_384: sha384,
  RSASSA_PSS_SHA_512: sha512,
  RSASSA_PKCS1_V1_5_SHA_256: sha256,
  RSASSA_PKCS1_V1_5_SHA_384: sha384,
  RSASSA_PKCS1_V1_5_SHA_512: sha512,
  ECDSA_SHA_256: sha256,
  ECDSA_SHA_384: sha384,
  ECDSA_SHA_512: sha512,
  ED25519_SHA_512: { RAW: 'any' },
  ED25519_PH_SHA_512: { ...sha512, PRE_HASH: 64 },
  ML_DSA_SHAKE_256: { RAW: 'any', EXTERNAL_MU: 64 },
  SM2DSA: sha256,
};

/**
 * Returns the required message size in bytes, or undefined if the algorithm does not accept this message
 * type.
 */
export function messageSize(algorithm: string, type: string): number | 'any' | undefined {
  const types = Object.hasOwn(messageSizes, algorithm) ? messageSizes[algorithm as SigningAlgorithmSpec] : {};
  return Object.hasOwn(types, type) ? types[type as MessageType] : undefined;
}
