/**
 * Encrypts and decrypts with SYMMETRIC_DEFAULT keys. It checks that the key material allows this use, and
 * that a ciphertext's header names this key. message.ts has the cryptography.
 *
 * A *token* is key material as the server stores it, in encrypted form. An `OpenedToken` has the decrypted
 * material and its *binding*, which names the KMS key with its spec and usage.
 */

import { GCM_TAG_SIZE } from '@lockholm/base/crypto/gcm';
import { fillRandom } from '@lockholm/base/crypto/random';
import type { OpenedToken } from '../../opened-tokens.ts';
import { encodeHeader, HEADER_SIZE, XKS_CONTEXT } from '../../protocol/ciphertext.ts';
import { EngineError } from '../../protocol/messages.ts';
import { keySpecOf } from '../key-material.ts';
import { MESSAGE_NONCE_AT, MESSAGE_NONCE_SIZE, openMessage, sealMessage } from './message.ts';

/** KMS API reference, Encrypt: 1 to 4,096 bytes. */
const MAX_PLAINTEXT = 4096;
/**
 * The limit when Lockholm acts as an external key store (XKS) proxy. The proxy encrypts ciphertexts of AWS
 * KMS, which are longer than their plaintexts.
 */
const MAX_XKS_PLAINTEXT = 4300;
const NO_NONCE = Buffer.alloc(MESSAGE_NONCE_SIZE);

/** Encrypts and decrypts under symmetric key material. Throws `refused` for any other token. */
export class SymmetricCipher {
  /**
   * Caches the ciphertext header of each token that passed the checks. The nonce is filled in per message.
   */
  readonly #headers = new WeakMap<OpenedToken, Buffer>();

  encrypt(token: OpenedToken, plaintext: Uint8Array, context: Uint8Array): Buffer {
    const header = this.#header(token);
    // Only the XKS proxy's contexts begin with this byte.
    const max = context[0] === XKS_CONTEXT[0] ? MAX_XKS_PLAINTEXT : MAX_PLAINTEXT;
    if (plaintext.length < 1 || plaintext.length > max)
      throw new EngineError('refused', `a plaintext has 1 to ${max.toLocaleString('en')} bytes`);
    fillRandom(header, MESSAGE_NONCE_AT, MESSAGE_NONCE_AT + MESSAGE_NONCE_SIZE);
    return sealMessage(token.secret, header, plaintext, context);
  }

  /** Returns the plaintext, which the caller erases. Throws `invalid-ciphertext`, whatever the cause. */
  decrypt(token: OpenedToken, ciphertext: Uint8Array, context: Uint8Array): Buffer {
    const header = this.#header(token);
    const blob = Buffer.from(ciphertext.buffer, ciphertext.byteOffset, ciphertext.byteLength);
    // Compare the header up to the nonce, which covers scheme, key and material.
    const isOfThisKey =
      blob.length > HEADER_SIZE + GCM_TAG_SIZE &&
      blob.compare(header, 0, MESSAGE_NONCE_AT, 0, MESSAGE_NONCE_AT) === 0;
    const plaintext = isOfThisKey ? openMessage(token.secret, blob, context) : undefined;
    if (plaintext === undefined)
      throw new EngineError('invalid-ciphertext', 'the ciphertext does not decrypt');
    return plaintext;
  }

  #header(token: OpenedToken): Buffer {
    const known = this.#headers.get(token);
    if (known !== undefined) return known;
    const spec = keySpecOf(token.binding);
    if (spec.family !== 'symmetric' || token.secret.symmetricKeySize !== spec.size / 8) {
      throw new EngineError('refused', 'the key material does not support this operation');
    }
    const header = encodeHeader(token.binding, NO_NONCE);
    this.#headers.set(token, header);
    return header;
  }
}
