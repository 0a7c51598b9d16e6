/**
 * Validates the private keys that are imported into KMS or an HSM. OpenSSL parses degenerate keys, such as
 * the EC scalar 0 or an RSA key with e = 1, which protect nothing.
 *
 * Stored keys MUST NOT be validated again: if a later release adds a check, they have to keep working.
 */
import { createPublicKey, type KeyObject, sign, verify } from 'node:crypto';
import { isScalar } from './ecdsa.ts';

/** The exclusive limit of RSA public exponents. A larger exponent would make encryption slow. */
export const MAX_EXPONENT = 2n ** 32n;
const MAX_MODULUS_BITS = 4096;
/** The primes must differ within this many top bits, or Fermat's method finds them (FIPS 186-5, A.1.1). */
const DISTINCT_BITS = 100;
/** The message that is signed to test a key pair. */
const PROBE = Buffer.from('lockholm/key-pair/1');

/**
 * Whether the key is a valid RSA, EC or Ed25519 private key that matches its public key. The caller checks
 * that it supports the key's size or curve.
 */
export function isValidPrivateKey(key: KeyObject): boolean {
  try {
    return hasValidComponents(key) && signsForPublicKey(key);
  } catch {
    // OpenSSL refuses to export or use some invalid keys.
    return false;
  }
}

/** Whether the modulus and the exponent are odd, and the exponent is at least 3 and below 2^32. */
export const isValidRsaPublicKey = (modulus: bigint, exponent: bigint): boolean =>
  modulus % 2n === 1n && exponent % 2n === 1n && exponent > 1n && exponent < MAX_EXPONENT;

function hasValidComponents(key: KeyObject): boolean {
  if (key.asymmetricKeyType === 'rsa') return hasValidRsaComponents(key);
  if (key.asymmetricKeyType === 'ec') return hasValidScalar(key);
  // Every seed is a valid Ed25519 key.
  return key.asymmetricKeyType === 'ed25519';
}

function hasValidScalar(key: KeyObject): boolean {
  const scalar = key.export({ format: 'raw-private' });
  const isValid = isScalar(key.asymmetricKeyDetails?.namedCurve ?? '', scalar);
  scalar.fill(0);
  return isValid;
}

/** Checks the relations of RFC 8017, section 3.2, for two primes, and that the modulus is hard to factor. */
function hasValidRsaComponents(key: KeyObject): boolean {
  const jwk = key.export({ format: 'jwk' });
  const [n, e, d, p, q, dp, dq, qi] = [
    integerOf(jwk.n),
    integerOf(jwk.e),
    integerOf(jwk.d),
    integerOf(jwk.p),
    integerOf(jwk.q),
    integerOf(jwk.dp),
    integerOf(jwk.dq),
    integerOf(jwk.qi),
  ];
  const bits = bitsOf(n);
  // Larger numbers would make the checks below slow.
  if (bits > MAX_MODULUS_BITS || [d, p, q, dp, dq, qi].some((component) => component >= n)) return false;
  const fitsPrime = (prime: bigint, exponent: bigint): boolean =>
    bitsOf(prime) >= bits / 4 && (e * d) % (prime - 1n) === 1n && (e * exponent) % (prime - 1n) === 1n;
  return (
    isValidRsaPublicKey(n, e) &&
    p * q === n &&
    bitsOf(p > q ? p - q : q - p) > bits / 2 - DISTINCT_BITS &&
    fitsPrime(p, dp) &&
    fitsPrime(q, dq) &&
    (q * qi) % p === 1n
  );
}

/** The pairwise consistency test. For RSA it also detects almost all factors that are not prime. */
function signsForPublicKey(key: KeyObject): boolean {
  const hash = key.asymmetricKeyType === 'ed25519' ? null : 'sha256';
  return verify(hash, PROBE, createPublicKey(key), sign(hash, PROBE, key));
}

const integerOf = (base64url = ''): bigint =>
  BigInt(`0x0${Buffer.from(base64url, 'base64url').toString('hex')}`);
const bitsOf = (value: bigint): number => value.toString(2).length;
