/**
 * Signs and verifies with elliptic-curve KMS keys: ECDSA with DER signatures, and Ed25519 (FIPS 186-5,
 * sections 6 and 7).
 */
import { signEcdsa, verifyEcdsa } from '../../../algorithms/ecdsa.ts';
import { hashOf, type Signer, signOnPool, verifyOnPool } from '../signer.ts';
import { ed25519phSigner } from './ed25519ph.ts';

export const eccSigner: Signer = {
  sign(pair, input) {
    const { algorithm, type, message } = input;
    if (algorithm === 'ED25519_PH_SHA_512') return ed25519phSigner.sign(pair, input);
    if (type === 'RAW') return signOnPool(messageHash(algorithm), message, pair.privateKey);
    return signEcdsa(pair.privateKey, message, 'der');
  },
  verify(pair, input, signature) {
    const { algorithm, type, message } = input;
    if (algorithm === 'ED25519_PH_SHA_512') return ed25519phSigner.verify(pair, input, signature);
    if (type === 'RAW') return verifyOnPool(messageHash(algorithm), message, pair.publicKey, signature);
    return verifyEcdsa(pair.publicKey, message, signature, 'der');
  },
};

/** Returns the hash that Node applies to a raw message, or null for Ed25519, which defines its own. */
const messageHash = (algorithm: string): string | null =>
  algorithm === 'ED25519_SHA_512' ? null : hashOf(algorithm);
