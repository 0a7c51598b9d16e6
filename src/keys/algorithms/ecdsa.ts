/**
 * Signs and verifies precomputed digests with ECDSA (FIPS 186-5, section 6) in JavaScript, for a process that
 * cannot use OpenSSL (digests.ts). It also converts between the two encodings of a signature.
 */
import type { KeyObject } from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';
import type { ECDSA } from '@noble/curves/abstract/weierstrass.js';
import { p256, p384, p521 } from '@noble/curves/nist.js';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import type { DigestSigner } from './digest-signer.ts';

const curves: Readonly<Record<string, ECDSA>> = {
  prime256v1: p256,
  secp384r1: p384,
  secp521r1: p521,
  secp256k1,
};
/** Sign the digest as it is. Like OpenSSL, allow `s` in the upper half of the group order. */
const options = { prehash: false, lowS: false, format: 'der' } as const;

export const ecdsaInJavaScript: DigestSigner = {
  sign(key, digest) {
    const secret = key.export({ format: 'raw-private' });
    try {
      const extraEntropy = randomBytes(secret.length);
      return Buffer.from(curveOf(key).sign(digest, secret, { ...options, extraEntropy }));
    } finally {
      secret.fill(0);
    }
  },
  verify(key, digest, signature) {
    const point = key.export({ format: 'raw-public' });
    try {
      return curveOf(key).verify(signature, digest, point, options);
    } catch {
      // The library throws for signatures of a wrong size.
      return false;
    }
  },
};

/** Converts a signature of this key from DER to r || s, the encoding of PKCS #11. */
export const toCompact = (key: KeyObject, der: Uint8Array): Buffer =>
  Buffer.from(curveOf(key).Signature.fromBytes(der, 'der').toBytes('compact'));

/** Converts a signature from r || s to DER. Returns undefined if its size, r or s is out of range. */
export function fromCompact(key: KeyObject, compact: Uint8Array): Uint8Array | undefined {
  const { Signature } = curveOf(key);
  try {
    return Signature.fromBytes(compact, 'compact').toBytes('der');
  } catch {
    return undefined;
  }
}

/**
 * Whether the bytes are a private key on the curve. OpenSSL also imports zero, and numbers above the group
 * order. The bytes are compared as they are, because a BigInt with the key could not be erased.
 */
export function isScalar(curve: string, scalar: Buffer): boolean {
  const field = curves[curve]?.Point.Fn;
  if (scalar.length !== field?.BYTES) return false;
  return scalar.compare(field.toBytes(field.ORDER - 1n)) <= 0 && scalar.some((byte) => byte !== 0);
}

function curveOf(key: KeyObject): ECDSA {
  const curve = curves[key.asymmetricKeyDetails?.namedCurve ?? ''];
  if (curve === undefined) throw new TypeError('a key on a curve without ECDSA');
  return curve;
}
