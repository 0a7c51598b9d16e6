/** The interface for signing precomputed digests, which OpenSSL and the JavaScript libraries implement. */
import type { KeyObject } from 'node:crypto';

/**
 * Signs and verifies a value that the client has already hashed. The key's type selects the algorithm:
 * - EC: ECDSA with a DER signature. A digest that is longer than the group order is truncated.
 * - Ed25519: Ed25519ph with an empty context. The digest is the SHA-512 hash of the message.
 * - ML-DSA: the digest is the external `mu`, a hash of the public key and the message (FIPS 204).
 */
export interface DigestSigner {
  sign(key: KeyObject, digest: Uint8Array): Buffer;
  /** Returns false for any invalid signature, including a malformed one. */
  verify(key: KeyObject, digest: Uint8Array, signature: Uint8Array): boolean;
}
