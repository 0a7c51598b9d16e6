/** The interface of each family of signing keys. signatures.ts validates the input beforehand. */
import { type KeyObject, type SignKeyObjectInput, sign, verify } from 'node:crypto';
import { promisify } from 'node:util';
import type { KeyPair } from './key-pair.ts';

export interface SigningInput {
  readonly algorithm: string;
  readonly type: string;
  /** The message itself if `type` is RAW, otherwise its digest or external `mu`. */
  readonly message: Uint8Array;
}

/** Implementations MUST NOT read `message` or `signature` asynchronously: their buffers may be reused. */
export interface Signer {
  sign(key: KeyPair, what: SigningInput): Buffer | Promise<Buffer>;
  /** Returns false for any invalid signature, including a malformed one. */
  verify(key: KeyPair, what: SigningInput, signature: Uint8Array): boolean | Promise<boolean>;
}

/** Derives the hash from the end of the name of an RSA, ECDSA or Ed25519 algorithm: `sha256`. */
export const hashOf = (algorithm: string): string => `sha${algorithm.slice(-3)}`;

/**
 * These two run on the thread pool and do not block the lane. `hash` is null if the algorithm defines its
 * own.
 */
export const signOnPool: (
  hash: string | null,
  message: Uint8Array,
  key: KeyObject | SignKeyObjectInput,
) => Promise<Buffer> = promisify(sign);
export const verifyOnPool: (
  hash: string | null,
  message: Uint8Array,
  key: KeyObject | SignKeyObjectInput,
  signature: Uint8Array,
) => Promise<boolean> = promisify(verify);
