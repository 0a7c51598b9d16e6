/**
 * Wraps and unwraps key material for KMS and the HSMs: AES key wrap, RSAES-OAEP, and their combination
 * CKM_RSA_AES_KEY_WRAP (PKCS #11 v3.1, section 6.1.20).
 *
 * Every failure to unwrap returns `undefined`, because distinct errors would give an attacker a padding
 * oracle (Manger, CRYPTO 2001). The caller erases what is unwrapped.
 */
import {
  constants,
  createCipheriv,
  createDecipheriv,
  createHash,
  type KeyObject,
  privateDecrypt,
  publicEncrypt,
  timingSafeEqual,
} from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';
import { modulusSize } from './rsa-signatures.ts';

/** The hash and label of RSAES-OAEP. MGF1 uses the same hash. */
export interface OaepParameters {
  readonly oaepHash: string;
  readonly oaepLabel?: Uint8Array;
}

/**
 * The two modes of AES key wrap: without padding (RFC 3394, section 2.2.3.1) and with padding (RFC 5649,
 * sections 3 and 4.1). `minWrapped` is checked here because Node does not reject all input that is too short.
 */
const modes = {
  kw: { cipher: 'wrap', iv: Buffer.from('A6A6A6A6A6A6A6A6', 'hex'), minWrapped: 24 },
  kwp: { cipher: 'wrap-pad', iv: Buffer.from('A65959A6', 'hex'), minWrapped: 16 },
} as const;
type Mode = keyof typeof modes;

/** The size in bytes of the single-use AES key of CKM_RSA_AES_KEY_WRAP. */
const TEMPORARY_KEY_SIZE = 32;
/**
 * The number of random bytes in a temporary key. 192 bits far exceed the strength of RSA-4096. The remaining
 * bytes are a marker (see `isTemporaryKey`).
 */
const RANDOM_SIZE = 24;
const padding = constants.RSA_PKCS1_OAEP_PADDING;

const cipherOf = (mode: Mode, key: KeyObject | Buffer): string =>
  `id-aes${8 * (Buffer.isBuffer(key) ? key.length : (key.symmetricKeySize ?? 0))}-${modes[mode].cipher}`;

/**
 * Wraps key material under an AES key. With `kw`, the material MUST be a multiple of 8 bytes, and at least
 * 16.
 */
export function wrapAes(mode: Mode, key: KeyObject | Buffer, material: Uint8Array): Buffer {
  const cipher = createCipheriv(cipherOf(mode, key), key, modes[mode].iv);
  return Buffer.concat([cipher.update(material), cipher.final()]);
}

/** Reverses `wrapAes`. Returns undefined on any failure. */
export function unwrapAes(mode: Mode, key: KeyObject | Buffer, wrapped: Uint8Array): Buffer | undefined {
  if (wrapped.length < modes[mode].minWrapped) return undefined;
  try {
    const decipher = createDecipheriv(cipherOf(mode, key), key, modes[mode].iv);
    const material = decipher.update(wrapped);
    decipher.final();
    return material;
  } catch {
    return undefined;
  }
}

/** Encrypts with RSAES-OAEP (RFC 8017, section 7.1). Throws if the plaintext is too long for the key. */
export const encryptOaep = (key: KeyObject, oaep: OaepParameters, plaintext: Uint8Array): Buffer =>
  publicEncrypt({ key, padding, ...oaep }, plaintext);

/** Reverses `encryptOaep`. Returns undefined on any failure. */
export function decryptOaep(
  key: KeyObject,
  oaep: OaepParameters,
  ciphertext: Uint8Array,
): Buffer | undefined {
  if (ciphertext.length !== modulusSize(key)) return undefined;
  try {
    return privateDecrypt({ key, padding, ...oaep }, ciphertext);
  } catch {
    return undefined;
  }
}

/** Computes the marker that ends a temporary key, from the key's random bytes. */
const markOf = (key: Uint8Array): Buffer =>
  createHash('sha256')
    .update('lockholm/rsa-aes-temporary-key/1')
    .update(key.subarray(0, RANDOM_SIZE))
    .digest()
    .subarray(RANDOM_SIZE);

/**
 * Returns whether the bytes are a temporary AES key that `wrapRsaAes` generated.
 *
 * The output of `wrapRsaAes` begins with an ordinary OAEP ciphertext. A caller who unwrapped that part alone
 * would get a key that decrypts the rest, regardless of any PKCS #11 unwrap template (the attributes that
 * unwrapped keys must have). Temporary keys therefore end in a marker, which any other key has with a
 * probability of 2^-64.
 */
export const isTemporaryKey = (key: Uint8Array): boolean =>
  key.length === TEMPORARY_KEY_SIZE && timingSafeEqual(markOf(key), key.subarray(RANDOM_SIZE));

/** Encrypts a new AES-256 key with RSAES-OAEP, and wraps the material under that key with padding. */
export function wrapRsaAes(key: KeyObject, oaep: OaepParameters, material: Uint8Array): Buffer {
  const aesKey = randomBytes(TEMPORARY_KEY_SIZE);
  markOf(aesKey).copy(aesKey, RANDOM_SIZE);
  const wrapped = Buffer.concat([encryptOaep(key, oaep, aesKey), wrapAes('kwp', aesKey, material)]);
  aesKey.fill(0);
  return wrapped;
}

/** Reverses `wrapRsaAes`, or returns undefined. As on AWS, the temporary key must have 256 bits. */
export function unwrapRsaAes(key: KeyObject, oaep: OaepParameters, wrapped: Uint8Array): Buffer | undefined {
  const size = modulusSize(key);
  const aesKey = decryptOaep(key, oaep, wrapped.subarray(0, size));
  const material =
    aesKey?.length === TEMPORARY_KEY_SIZE ? unwrapAes('kwp', aesKey, wrapped.subarray(size)) : undefined;
  aesKey?.fill(0);
  return material;
}
