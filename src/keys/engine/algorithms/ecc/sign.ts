/**
 * Signs and verifies with elliptic-curve KMS keys: ECDSA with DER signatures, and Ed25519 (FIPS 186-5,
 * sections 6 and 7).
 */
import { hash } from 'node:crypto';
import { preferOpenSsl } from '../../../algorithms/digests.ts';
import { ecdsaInJavaScript } from '../../../algorithms/ecdsa.ts';
import { hashOf, type Signer, type SigningInput, signOnPool, verifyOnPool } from '../signer.ts';
import { ed25519phInJavaScript } from './ed25519ph.ts';

export const eccSigner: Signer = {
  sign({ privateKey }, input) {
    const { algorithm, type, message } = input;
    if (algorithm === 'ED25519_PH_SHA_512')
      return preferOpenSsl(ed25519phInJavaScript).sign(privateKey, prehash(input));
    if (type === 'RAW') return signOnPool(messageHash(algorithm), message, privateKey);
    return preferOpenSsl(ecdsaInJavaScript).sign(privateKey, message);
  },
  verify({ publicKey }, input, signature) {
    const { algorithm, type, message } = input;
    if (algorithm === 'ED25519_PH_SHA_512')
      return preferOpenSsl(ed25519phInJavaScript).verify(publicKey, prehash(input), signature);
    if (type === 'RAW') return verifyOnPool(messageHash(algorithm), message, publicKey, signature);
    return preferOpenSsl(ecdsaInJavaScript).verify(publicKey, message, signature);
  },
};

/**
 * Returns the hash that Ed25519ph signs. As on AWS, a `DIGEST` is hashed again (KMS API reference, "Sign").
 */
const prehash = ({ type, message }: SigningInput): Uint8Array =>
  type === 'PRE_HASH' ? message : hash('sha512', message, 'buffer');

/** Returns the hash that Node applies to a raw message, or null for Ed25519, which defines its own. */
const messageHash = (algorithm: string): string | null =>
  algorithm === 'ED25519_SHA_512' ? null : hashOf(algorithm);
