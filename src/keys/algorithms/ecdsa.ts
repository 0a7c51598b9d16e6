/**
 * Signs and verifies precomputed digests with ECDSA (FIPS 186-5, section 6). Node would hash a digest again,
 * so this file uses @noble/curves.
 */
import type { KeyObject } from 'node:crypto';
import type { ECDSA } from '@noble/curves/abstract/weierstrass.js';
import { p256, p384, p521 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import { randomBytes } from '../../base/crypto/random.ts';

const curves: Readonly<Record<string, ECDSA>> = {
  prime256v1: p256,
  secp384r1: p384,
  secp521r1: p521,
  secp256k1,
};
/** Sign the digest as it is. Like OpenSSL, allow `s` in the upper half of the group order. */
const options = { prehash: false, lowS: false } as const;

/** The encoding of a signature: ASN.1 DER, or `compact`, which is r || s. */
type SignatureFormat = 'der' | 'compact';

/** Signs a digest, which is truncated if it is longer than the group order. */
export function signEcdsa(key: KeyObject, digest: Uint8Array, format: SignatureFormat): Buffer {
  const secret = key.export({ format: 'raw-private' });
  try {
    const extraEntropy = randomBytes(secret.length);
    return Buffer.from(curveOf(key).sign(digest, secret, { ...options, format, extraEntropy }));
  } finally {
    secret.fill(0);
  }
}

/** Verifies the result of `signEcdsa`. Returns false for any invalid signature, including a malformed one. */
export function verifyEcdsa(
  key: KeyObject,
  digest: Uint8Array,
  signature: Uint8Array,
  format: SignatureFormat,
): boolean {
  const point = key.export({ format: 'raw-public' });
  try {
    return curveOf(key).verify(signature, digest, point, { ...options, format });
  } catch {
    // The library throws for signatures of a wrong size.
    return false;
  }
}

/**
 * Whether the bytes are a private key on the curve. OpenSSL also imports zero, and numbers above the group
 * order.
 */
export const isScalar = (curve: string, scalar: Uint8Array): boolean =>
  curves[curve]?.utils.isValidSecretKey(scalar) === true;

function curveOf(key: KeyObject): ECDSA {
  const curve = curves[key.asymmetricKeyDetails?.namedCurve ?? ''];
  if (curve === undefined) throw new TypeError('a key on a curve without ECDSA');
  return curve;
}
