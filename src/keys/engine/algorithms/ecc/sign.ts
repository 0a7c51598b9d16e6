/**
 * Signs and verifies with elliptic-curve KMS keys: ECDSA with DER signatures, and Ed25519 (FIPS 186-5,
 * sections 6 and 7). Node lacks the prehashed variant Ed25519ph, so @noble/curves provides it.
 */
import { ed25519ph } from '@noble/curves/ed25519.js';
import { signEcdsa, verifyEcdsa } from '../../../algorithms/ecdsa.ts';
import { hashOf, type Signer, signOnPool, verifyOnPool } from '../signer.ts';

export const eccSigner: Signer = {
  sign({ privateKey: key }, { algorithm, type, message }) {
    if (type === 'RAW') return signOnPool(messageHash(algorithm), message, key);
    if (algorithm !== 'ED25519_PH_SHA_512') return signEcdsa(key, message, 'der');
    const secret = key.export({ format: 'raw-private' });
    try {
      return Buffer.from(ed25519ph.sign(message, secret));
    } finally {
      secret.fill(0);
    }
  },
  verify({ publicKey: key }, { algorithm, type, message }, signature) {
    if (type === 'RAW') return verifyOnPool(messageHash(algorithm), message, key, signature);
    if (algorithm !== 'ED25519_PH_SHA_512') return verifyEcdsa(key, message, signature, 'der');
    const point = key.export({ format: 'raw-public' });
    try {
      return ed25519ph.verify(signature, message, point, { zip215: false });
    } catch {
      // The library throws for signatures of a wrong size.
      return false;
    }
  },
};

/** Returns the hash that Node applies to a raw message, or null for Ed25519, which defines its own. */
const messageHash = (algorithm: string): string | null =>
  algorithm === 'ED25519_SHA_512' ? null : hashOf(algorithm);
