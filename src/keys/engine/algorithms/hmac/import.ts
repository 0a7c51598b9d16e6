/** Validates key material that is imported into an HMAC key. */
import type { SupportedKeySpec } from '../key-material.ts';

const MAX_KEY_BYTES = 128;

/**
 * Returns whether a key size is valid: at least the hash length, and at most 1,024 bits (KMS developer guide,
 * "Importing key material").
 */
export const isHmacKeySize = (bytes: number, hashBits: number): boolean =>
  bytes >= hashBits / 8 && bytes <= MAX_KEY_BYTES;

/** Returns the material, or undefined if its size is not valid for the key spec. */
export const importHmacKey = (material: Buffer, { size }: SupportedKeySpec): Buffer | undefined =>
  isHmacKeySize(material.length, size) ? material : undefined;
