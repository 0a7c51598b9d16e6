/** Encrypts key material for ImportKeyMaterial, on the client's side. */
import { constants, createCipheriv, publicEncrypt } from 'node:crypto';
import { randomBytes } from './random.ts';
import { parsePublicKey } from './untrusted.ts';

/** AES key wrap with padding (RFC 5649), and its fixed initial value. */
const KEY_WRAP = 'id-aes256-wrap-pad';
const INITIAL_VALUE = Buffer.from('A65959A6', 'hex');
const AES_KEY_SIZE = 32;

/**
 * Wraps `material` and then zeroes it (KMS developer guide, "RSA_AES_KEY_WRAP_SHA_256"). `publicKey` is a
 * SubjectPublicKeyInfo in DER.
 */
export function wrapMaterial(publicKey: Uint8Array, material: Buffer): Buffer {
  const key = parsePublicKey(publicKey);
  if (key === undefined) throw new Error('the wrapping key is not a supported public key');
  const aesKey = randomBytes(AES_KEY_SIZE);
  const cipher = createCipheriv(KEY_WRAP, aesKey, INITIAL_VALUE);
  const wrapped = Buffer.concat([cipher.update(material), cipher.final()]);
  material.fill(0);
  const padding = { padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' };
  const wrappedKey = publicEncrypt({ key, ...padding }, aesKey);
  aesKey.fill(0);
  return Buffer.concat([wrappedKey, wrapped]);
}
