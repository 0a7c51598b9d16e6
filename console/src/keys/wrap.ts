/**
 * Wraps key material for ImportKeyMaterial with WebCrypto (KMS developer guide, "Encrypt the key material").
 */
import { keySpecs } from '../../../src/base/aws/key-specs.ts';
import type { KeySpec } from '../../../src/base/aws/shapes/kms.ts';

type Bytes = Uint8Array<ArrayBuffer>;
/** The type CryptoKey, written so that it also compiles with Node's type definitions. */
type AesKey = Parameters<typeof crypto.subtle.encrypt>[1];
export type Wrapping = 'RSAES_OAEP_SHA_256' | 'RSA_AES_KEY_WRAP_SHA_256';

/**
 * Returns the wrapping algorithm for a key spec. Only an RSA private key is too long for one block of
 * RSA-OAEP.
 */
export const wrappingFor = (spec: KeySpec): Wrapping =>
  keySpecs[spec].family === 'rsa' ? 'RSA_AES_KEY_WRAP_SHA_256' : 'RSAES_OAEP_SHA_256';

/** Encrypts key material under KMS's wrapping key. `publicKey` is a SubjectPublicKeyInfo in DER. */
export async function wrapMaterial(
  wrapping: Wrapping,
  publicKey: Uint8Array,
  material: Bytes,
): Promise<Bytes> {
  const oaep = { name: 'RSA-OAEP', hash: 'SHA-256' };
  const rsa = await crypto.subtle.importKey('spki', new Uint8Array(publicKey), oaep, false, [
    'encrypt',
    'wrapKey',
  ]);
  if (wrapping === 'RSAES_OAEP_SHA_256')
    return new Uint8Array(await crypto.subtle.encrypt(oaep, rsa, material));
  const aes = await crypto.subtle.generateKey({ name: 'AES-CBC', length: 256 }, true, ['encrypt']);
  const wrappedAes = new Uint8Array(await crypto.subtle.wrapKey('raw', aes, rsa, oaep));
  return Uint8Array.of(...wrappedAes, ...(await wrapWithPadding(aes, material)));
}

/**
 * AES key wrap with padding (RFC 5649, section 4.1; RFC 3394, section 2.2.1). WebCrypto has neither this mode
 * nor ECB, but the first block of CBC with a zero IV equals one block of ECB.
 */
export async function wrapWithPadding(aes: AesKey, material: Bytes): Promise<Bytes> {
  const n = Math.ceil(material.length / 8);
  const wrapped = new Uint8Array(8 * (n + 1));
  const view = new DataView(wrapped.buffer);
  view.setUint32(0, 0xa65959a6);
  view.setUint32(4, material.length);
  wrapped.set(material, 8);
  const cbc = { name: 'AES-CBC', iv: new Uint8Array(16) };
  if (n === 1) return new Uint8Array(await crypto.subtle.encrypt(cbc, aes, wrapped), 0, 16);
  const block = new Uint8Array(16);
  for (let t = 1; t <= 6 * n; t++) {
    const offset = 8 * (((t - 1) % n) + 1);
    block.set(wrapped.subarray(0, 8));
    block.set(wrapped.subarray(offset, offset + 8), 8);
    const encrypted = new DataView(await crypto.subtle.encrypt(cbc, aes, block));
    view.setBigUint64(0, encrypted.getBigUint64(0) ^ BigInt(t));
    view.setBigUint64(offset, encrypted.getBigUint64(8));
  }
  return wrapped;
}
