/**
 * Converts a private key from PEM to the PKCS #8 in DER that KMS imports. Like `lockholm key import`, it
 * takes PKCS #8, PKCS #1 and SEC 1. WebCrypto reads only the first, and lacks the curve secp256k1. PKCS #8
 * merely encloses the other two (RFC 5208, section 5), so the key itself is not parsed here. KMS checks it.
 */
import type { KeySpec } from '../../../src/base/aws/shapes/kms.ts';

type Bytes = Uint8Array<ArrayBuffer>;

const PRIVATE_KEY = /-----BEGIN (RSA |EC )?PRIVATE KEY-----([A-Za-z0-9+/=\s]+)-----END /g;

/** The content of each AlgorithmIdentifier, in hex (RFC 8017, appendix C; RFC 5480, section 2.1.1). */
const RSA = '06092a864886f70d0101010500';
const EC = '06072a8648ce3d0201';
const curves: Readonly<Partial<Record<KeySpec, string>>> = {
  ECC_NIST_P256: `${EC}06082a8648ce3d030107`,
  ECC_NIST_P384: `${EC}06052b81040022`,
  ECC_NIST_P521: `${EC}06052b81040023`,
  ECC_SECG_P256K1: `${EC}06052b8104000a`,
};

const [INTEGER, OCTET_STRING, SEQUENCE] = [0x02, 0x04, 0x30];

/** Encodes a DER element of fewer than 65,536 bytes. */
function element(tag: number, content: readonly number[]): readonly number[] {
  const { length } = content;
  const size =
    length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return [tag, ...size, ...content];
}

/**
 * Returns the file itself if it is DER. Throws unless it is DER, or PEM with one unencrypted private key.
 */
export function toPkcs8(file: Bytes, spec: KeySpec): Bytes {
  const text = new TextDecoder().decode(file);
  if (!text.includes('-----BEGIN ')) {
    if (file[0] === SEQUENCE) return file;
    throw new Error('The file is neither DER nor PEM. If it is PEM in UTF-16, save it as UTF-8.');
  }
  const [key, ...others] = text.matchAll(PRIVATE_KEY);
  if (key === undefined || others.length > 0)
    throw new Error('The file must contain exactly one private key, without a passphrase.');
  const [, kind, base64 = ''] = key;
  const der = Array.from(atob(base64), (character) => character.charCodeAt(0));
  if (kind === undefined) return new Uint8Array(der);
  const algorithm = kind === 'RSA ' ? RSA : curves[spec];
  if (algorithm === undefined)
    throw new Error(`The file has an elliptic curve key, and not a key of ${spec}.`);
  const identifier = Array.from(algorithm.match(/../g) ?? [], (byte) => Number.parseInt(byte, 16));
  const members = [element(INTEGER, [0]), element(SEQUENCE, identifier), element(OCTET_STRING, der)];
  return new Uint8Array(element(SEQUENCE, members.flat()));
}
