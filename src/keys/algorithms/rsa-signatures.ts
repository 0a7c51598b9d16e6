/**
 * Signs and verifies precomputed digests with RSASSA-PSS and RSASSA-PKCS1-v1_5 (RFC 8017, section 8). Node
 * hashes whatever it signs, so a digest would be hashed twice. Digests are therefore encoded here, and
 * OpenSSL does only the RSA operation.
 */
import { constants, type KeyObject, privateEncrypt, publicDecrypt } from 'node:crypto';
import { encodePss, type PssParameters, verifyPss } from './pss.ts';

const { RSA_NO_PADDING, RSA_PKCS1_PADDING } = constants;

/**
 * The DER prefixes of the DigestInfo structure that RSASSA-PKCS1-v1_5 signs (RFC 8017, section 9.2, note 1).
 */
const PREFIXES: Readonly<Record<string, string>> = {
  sha1: '3021300906052b0e03021a05000414',
  sha224: '302d300d06096086480165030402040500041c',
  sha256: '3031300d060960864801650304020105000420',
  sha384: '3041300d060960864801650304020205000430',
  sha512: '3051300d060960864801650304020305000440',
};

/** Wraps a digest in a DigestInfo. The digest MUST have the output length of `hash`. */
export const digestInfo = (hash: string, digest: Uint8Array): Buffer =>
  Buffer.concat([Buffer.from(PREFIXES[hash] ?? '', 'hex'), digest]);

/** Returns the length of an RSA key's modulus in bytes. */
export const modulusSize = (key: KeyObject): number => (key.asymmetricKeyDetails?.modulusLength ?? 0) / 8;

/** Signs a digest with PSS or, without `pss`, a DigestInfo with PKCS #1 v1.5. */
export const signRsa = (key: KeyObject, input: Uint8Array, pss?: PssParameters): Buffer =>
  pss === undefined
    ? privateEncrypt({ key, padding: RSA_PKCS1_PADDING }, input)
    : privateEncrypt({ key, padding: RSA_NO_PADDING }, encodePss(pss, input, modulusSize(key)));

/** Verifies the result of `signRsa`. Returns false for any invalid signature, including a malformed one. */
export function verifyRsa(
  key: KeyObject,
  input: Uint8Array,
  signature: Uint8Array,
  pss?: PssParameters,
): boolean {
  if (signature.length !== modulusSize(key)) return false;
  try {
    return pss === undefined
      ? publicDecrypt({ key, padding: RSA_PKCS1_PADDING }, signature).equals(input)
      : verifyPss(pss, input, publicDecrypt({ key, padding: RSA_NO_PADDING }, signature));
  } catch {
    // The signature is not less than the modulus, or its padding is invalid.
    return false;
  }
}
