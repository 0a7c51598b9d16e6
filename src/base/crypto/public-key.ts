/**
 * Converts public keys between PEM, DER and JWK. It never exports a private key.
 */
import { createPublicKey, type KeyObject, type webcrypto } from 'node:crypto';
import { parsePublicKey } from './untrusted.ts';

/**
 * Returns the SubjectPublicKeyInfo in DER (RFC 5280, section 4.1) of the public key or certificate in a PEM
 * text. Throws OpenSSL's error if the text has neither. Also throws for a private key, from which Node would
 * otherwise derive the public key.
 */
export function spkiOfPem(pem: Buffer): Buffer {
  if (pem.includes('PRIVATE KEY-----')) throw new Error('it is a private key');
  return createPublicKey({ key: pem, format: 'pem' }).export({ type: 'spki', format: 'der' });
}

/** Returns a public key as a JSON Web Key, or undefined if it has no such form. */
export function jwkOfSpki(spki: Buffer): webcrypto.JsonWebKey | undefined {
  try {
    return parsePublicKey(spki)?.export({ format: 'jwk' });
  } catch {
    return undefined;
  }
}

const RECIPIENT_SIZES: readonly (number | undefined)[] = [2048, 3072, 4096];
/** A larger exponent would make encryption slow. */
const MAX_EXPONENT = 2n ** 32n;

/**
 * Parses a public key to which a secret is to be encrypted. Returns undefined unless it is an RSA key of
 * 2048, 3072 or 4096 bits with an exponent above 1 and below 2^32.
 */
export function recipientKey(spki: Uint8Array): KeyObject | undefined {
  const key = parsePublicKey(spki);
  if (key === undefined) return undefined;
  const { modulusLength, publicExponent = MAX_EXPONENT } = key.asymmetricKeyDetails ?? {};
  const fits =
    RECIPIENT_SIZES.includes(modulusLength) && publicExponent > 1n && publicExponent < MAX_EXPONENT;
  return key.asymmetricKeyType === 'rsa' && fits ? key : undefined;
}

/** Returns a public key in PEM. Throws if `spki` is not a SubjectPublicKeyInfo. */
export function pemOfSpki(spki: Uint8Array): string {
  const key = parsePublicKey(spki);
  if (key === undefined) throw new Error('the public key is malformed, or of an unsupported kind');
  return key.export({ type: 'spki', format: 'pem' }).toString();
}
