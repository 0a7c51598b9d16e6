/** Encryption and key wrapping (PKCS #11 v3.1, sections 6.1.8, 6.1.20, 6.10, 6.11, 6.13 and 6.16). */
import {
  type CipherGCMTypes,
  constants,
  createCipheriv,
  createDecipheriv,
  type Decipheriv,
  privateDecrypt,
} from 'node:crypto';
import {
  decryptOaep,
  encryptOaep,
  unwrapAes,
  unwrapRsaAes,
  wrapAes,
  wrapRsaAes,
} from '../../algorithms/key-wrap.ts';
import { modulusSize } from '../../algorithms/rsa-signatures.ts';
import { HsmError } from '../protocol/errors.ts';
import { hashes, type Mechanism } from '../protocol/mechanisms.ts';
import { MAX_AAD } from '../protocol/messages.ts';
import { integerOf } from './material.ts';
import { oaepParameters, requireParameter } from './parameters.ts';
import type { KeyFunction, Permitted } from './rules.ts';

export interface Cipher {
  /** For a mechanism that wraps keys, its name in the signed receipts of key exports. */
  readonly name?: string;
  /** The size of a ciphertext in bytes, if it does not depend on the plaintext. */
  readonly size?: number;
  canEncrypt(length: number): boolean;
  canDecrypt(length: number): boolean;
  encrypt(plaintext: Uint8Array): Buffer;
  /** Returns undefined if the ciphertext is invalid, whatever the cause. The caller erases the result. */
  decrypt(ciphertext: Uint8Array): Buffer | undefined;
}

const BLOCK = 16;
const HALF_BLOCK = 8;
const MAX_IV = 128;
const TAG_BITS = [96, 104, 112, 120, 128];
const NOTHING = Buffer.alloc(0);
const always = (): boolean => true;

/**
 * Returns the cipher for a key and a mechanism that `permit` (rules.ts) has allowed. Throws
 * `mechanism-parameter`.
 */
export function cipherFor(permitted: Permitted, mechanism: Mechanism, use: KeyFunction): Cipher {
  const { scheme, key } = permitted;
  if (scheme === 'oaep' || scheme === 'rsa-aes') return rsa(permitted, mechanism);
  if (scheme === 'pkcs1') return pkcs1(permitted);
  if (scheme === 'gcm') return gcm(permitted, mechanism, use);
  if (scheme !== 'kw' && scheme !== 'kwp') return unauthenticated(permitted, mechanism);
  return {
    name: `AES_${scheme.toUpperCase()}`,
    canEncrypt: (length) => scheme === 'kwp' || (length >= BLOCK && length % HALF_BLOCK === 0),
    canDecrypt: always,
    encrypt: (material) => wrapAes(scheme, key, material),
    decrypt: (wrapped) => unwrapAes(scheme, key, wrapped),
  };
}

function rsa({ scheme, key }: Permitted, mechanism: Mechanism): Cipher {
  const oaep = oaepParameters(mechanism);
  const hash = oaep.oaepHash.replace('sha', 'SHA_');
  const size = modulusSize(key);
  if (scheme === 'rsa-aes')
    return {
      name: `RSA_AES_KEY_WRAP_${hash}`,
      canEncrypt: always,
      canDecrypt: always,
      encrypt: (material) => wrapRsaAes(key, oaep, material),
      decrypt: (wrapped) => unwrapRsaAes(key, oaep, wrapped),
    };
  return {
    name: `RSAES_OAEP_${hash}`,
    size,
    canEncrypt: (length) => length <= size - 2 * hashes[oaep.oaepHash].size - 2,
    canDecrypt: (length) => length === size,
    encrypt: (plaintext) => encryptOaep(key, oaep, plaintext),
    decrypt: (ciphertext) => decryptOaep(key, oaep, ciphertext),
  };
}

/**
 * RSAES-PKCS1-v1_5 with implicit rejection (draft-irtf-cfrg-rsa-guidance): wrong padding gives a plaintext
 * that is derived from the key and the ciphertext, so that no error reveals it. Node refuses this padding if
 * its OpenSSL lacks implicit rejection.
 */
function pkcs1({ key }: Permitted): Cipher {
  const size = modulusSize(key);
  return {
    size,
    canEncrypt: () => false,
    canDecrypt: (length) => length === size,
    encrypt() {
      throw new HsmError('mechanism', 'RSA PKCS #1 v1.5 does not encrypt');
    },
    decrypt(ciphertext) {
      try {
        return privateDecrypt({ key, padding: constants.RSA_PKCS1_PADDING }, ciphertext);
      } catch {
        // The ciphertext is not below the modulus, which anyone can see.
        return undefined;
      }
    },
  };
}

const aes = ({ key }: Permitted, mode: string): string => `aes-${8 * (key.symmetricKeySize ?? 0)}-${mode}`;

function gcm(
  permitted: Permitted,
  { iv = NOTHING, aad = NOTHING, tagBits = 0 }: Mechanism,
  use: KeyFunction,
): Cipher {
  requireParameter(iv.length >= 1 && iv.length <= MAX_IV, 'an IV has 1 to 128 bytes');
  // Programs for AWS CloudHSM send a zero IV and expect the HSM to replace it. Accepting it would reuse the
  // IV.
  requireParameter(
    use === 'DECRYPT' || iv.some((byte) => byte !== 0),
    'the caller chooses the IV, which must not be all zeros',
  );
  requireParameter(TAG_BITS.includes(tagBits), 'a tag has 96 to 128 bits');
  requireParameter(aad.length <= MAX_AAD, 'associated data have at most 64 KiB');
  const name = aes(permitted, 'gcm') as CipherGCMTypes;
  const authTagLength = tagBits / 8;
  return {
    canEncrypt: always,
    canDecrypt: (length) => length >= authTagLength,
    encrypt(plaintext) {
      const cipher = createCipheriv(name, permitted.key, iv, { authTagLength }).setAAD(aad);
      return Buffer.concat([cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]);
    },
    decrypt(ciphertext) {
      const decipher = createDecipheriv(name, permitted.key, iv, { authTagLength }).setAAD(aad);
      return finish(
        decipher.setAuthTag(ciphertext.subarray(-authTagLength)),
        ciphertext.subarray(0, -authTagLength),
      );
    },
  };
}

/** Returns AES in a mode without authentication: ECB, CBC or CTR. */
function unauthenticated(permitted: Permitted, { iv = NOTHING, counterBits = 0 }: Mechanism): Cipher {
  const { scheme, key } = permitted;
  requireParameter(scheme === 'ecb' || iv.length === BLOCK, 'an IV has 16 bytes');
  const isPadded = scheme === 'cbc-pad';
  const name = aes(permitted, isPadded ? 'cbc' : scheme);
  const fits = scheme === 'ctr' ? fitsCounter(iv, counterBits) : (length: number) => length % BLOCK === 0;
  return {
    canEncrypt: isPadded ? always : fits,
    canDecrypt: (length) => fits(length) && (length > 0 || !isPadded),
    encrypt(plaintext) {
      const cipher = createCipheriv(name, key, iv).setAutoPadding(isPadded);
      return Buffer.concat([cipher.update(plaintext), cipher.final()]);
    },
    decrypt: (ciphertext) => finish(createDecipheriv(name, key, iv).setAutoPadding(isPadded), ciphertext),
  };
}

/**
 * Returns a test of whether a message of some length fits into the CTR counter. The counter must not
 * overflow, because OpenSSL would carry into the nonce.
 */
function fitsCounter(block: Uint8Array, bits: number): (length: number) => boolean {
  requireParameter(bits >= 1 && bits <= 8 * BLOCK, 'a counter has 1 to 128 bits');
  const values = 1n << BigInt(bits);
  return (length) => (integerOf(block) % values) + BigInt(Math.ceil(length / BLOCK)) <= values;
}

function finish(decipher: Decipheriv, ciphertext: Uint8Array): Buffer | undefined {
  const start = decipher.update(ciphertext);
  try {
    return Buffer.concat([start, decipher.final()]);
  } catch {
    return undefined;
  } finally {
    start.fill(0);
  }
}
