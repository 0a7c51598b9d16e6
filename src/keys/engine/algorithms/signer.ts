/**
 * The interface that each family of signing keys (RSA, ECC, ML-DSA) implements, and helpers that they share.
 * signatures.ts validates the input before it calls a signer.
 */
import { type KeyObject, type SignKeyObjectInput, sign, verify } from 'node:crypto';
import { promisify } from 'node:util';
import type { KeyPair } from './key-pair.ts';

export interface SigningInput {
  readonly algorithm: string;
  readonly type: string;
  /**
   * The message itself if `type` is RAW, otherwise its digest or, for ML-DSA, its external `mu` (the hash of
   * public key and message).
   */
  readonly message: Uint8Array;
}

/**
 * Signs and verifies with the keys of one family. Implementations MUST NOT read `message` or `signature`
 * asynchronously: their buffers may be reused.
 */
export interface Signer {
  sign(key: KeyPair, what: SigningInput): Buffer | Promise<Buffer>;
  /** Returns false for any invalid signature, including a malformed one. */
  verify(key: KeyPair, what: SigningInput, signature: Uint8Array): boolean | Promise<boolean>;
}

/** Returns the hash, such as `sha256`, that the name of an RSA, ECDSA or Ed25519 algorithm ends in. */
export const hashOf = (algorithm: string): string => `sha${algorithm.slice(-3)}`;

/**
 * Signs on the thread pool, without blocking the event loop. `hash` is null if the algorithm defines its own.
 */
export const signOnPool: (
  hash: string | null,
  message: Uint8Array,
  key: KeyObject | SignKeyObjectInput,
) => Promise<Buffer> = promisify(sign);
/** Verifies on the thread pool. `hash` is null if the algorithm defines its own. */
export const verifyOnPool: (
  hash: string | null,
  message: Uint8Array,
  key: KeyObject | SignKeyObjectInput,
  signature: Uint8Array,
) => Promise<boolean> = promisify(verify);
