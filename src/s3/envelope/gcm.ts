/**
 * AES-256-GCM helpers for the chunks, metadata and wrapped keys of stored objects. See base/crypto/gcm.ts.
 */
import { FIXED_NONCE, GCM_TAG_SIZE, gcmEncrypt, gcmOpen } from '@lockholm/base/crypto/gcm';

export { FIXED_NONCE, GCM_TAG_SIZE as TAG_SIZE } from '@lockholm/base/crypto/gcm';

const NO_AAD = Buffer.alloc(0);

/**
 * Encrypts one chunk. The ciphertext and the tag are returned separately, because joining them would copy the
 * chunk.
 */
export function sealChunk(key: Uint8Array, nonce: Uint8Array, plaintext: Uint8Array): Buffer[] {
  const { ciphertext, tag } = gcmEncrypt(key, nonce, NO_AAD, plaintext);
  return [ciphertext, tag];
}

/**
 * Encrypts with a fixed nonce, so the key MUST NOT be used for any other message. Returns ciphertext and tag.
 */
export function seal(key: Uint8Array, aad: Uint8Array, plaintext: Uint8Array): Buffer {
  const { ciphertext, tag } = gcmEncrypt(key, FIXED_NONCE, aad, plaintext);
  return Buffer.concat([ciphertext, tag], plaintext.length + GCM_TAG_SIZE);
}

/** Decrypts a ciphertext followed by its tag. Returns undefined if the tag is wrong. */
export const open = (
  key: Uint8Array,
  nonce: Uint8Array,
  aad: Uint8Array | undefined,
  sealed: Uint8Array,
): Buffer | undefined => gcmOpen(key, nonce, aad ?? NO_AAD, sealed);
