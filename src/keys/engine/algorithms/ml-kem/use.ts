/** Implements Encapsulate and Decapsulate with ML-KEM (FIPS 203, sections 7.2 and 7.3). */
import { decapsulate, type KeyObject } from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';
import { ml_kem512, ml_kem768, ml_kem1024 } from '@noble/post-quantum/ml-kem.js';
import type { Handlers } from '../../handlers.ts';
import type { OpenToken } from '../../opened-tokens.ts';
import { EngineError } from '../../protocol/messages.ts';
import { openKeyPair } from '../key-pair.ts';

const parameterSets: Readonly<Record<string, typeof ml_kem512>> = {
  'ml-kem-512': ml_kem512,
  'ml-kem-768': ml_kem768,
  'ml-kem-1024': ml_kem1024,
};
/** The size of `m` in FIPS 203. */
const SEED_SIZE = 32;

/**
 * Returns the ML-KEM handlers. They refuse keys of any other usage. `open` decrypts the stored key material.
 */
export const mlKemUses = (open: OpenToken): Handlers<'encapsulate' | 'decapsulate'> => ({
  encapsulate(request) {
    const token = open(request);
    const { publicKey } = openKeyPair(token, 'ENCAPSULATE_DECAPSULATE', 'ML_KEM');
    return encapsulateSecret(publicKey);
  },
  decapsulate(request) {
    const token = open(request);
    const { privateKey } = openKeyPair(token, 'ENCAPSULATE_DECAPSULATE', 'ML_KEM');
    return { sharedSecret: decapsulateSecret(privateKey, request.ciphertext) };
  },
});

/**
 * Generates a shared secret and its ciphertext. Node takes the seed from OpenSSL's generator, so two callers
 * could get the same secret after a VM snapshot is reverted. @noble/post-quantum accepts a seed from the
 * kernel, and needs only the public key.
 */
function encapsulateSecret(key: KeyObject): { sharedSecret: Uint8Array; ciphertext: Uint8Array } {
  const parameterSet = parameterSets[key.asymmetricKeyType ?? ''];
  if (parameterSet === undefined) throw new TypeError('the key is not an ML-KEM key');
  const seed = randomBytes(SEED_SIZE);
  const { sharedSecret, cipherText } = parameterSet.encapsulate(key.export({ format: 'raw-public' }), seed);
  seed.fill(0);
  return { sharedSecret, ciphertext: cipherText };
}

/**
 * Recovers the shared secret. Fails only if the size is wrong. Other invalid ciphertexts yield a pseudorandom
 * secret (implicit rejection).
 */
function decapsulateSecret(key: KeyObject, ciphertext: Uint8Array): Buffer {
  try {
    return decapsulate(key, ciphertext);
  } catch {
    throw new EngineError('invalid-ciphertext', 'the ciphertext does not decrypt');
  }
}
