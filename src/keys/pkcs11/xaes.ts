/**
 * Implements XAES-256-GCM (c2sp.org/XAES-256-GCM) with a key that stays in a PKCS #11 token.
 *
 * Affordable tokens have no AES-GCM, and the others handle its IV inconsistently, but all can encrypt one
 * block. So the token derives a key for each message, by SP 800-108r1 with CMAC, and this process runs
 * AES-GCM with that key.
 */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { GCM_TAG_SIZE, gcmOpen, gcmSeal } from '@lockholm/base/crypto/gcm';
import { randomBytes } from '@lockholm/base/crypto/random';
import type { Cipher } from './cipher.ts';
import { Pkcs11Error } from './errors.ts';

/** Returns AES-256 of one block, in a new buffer. */
export type EncryptBlock = (block: Buffer) => Buffer;

export const BLOCK_SIZE = 16;
const NONCE_SIZE = 24;
/** The first bytes of the nonce derive the message's key, and the rest is the nonce of AES-GCM. */
const CONTEXT_SIZE = 12;
/** The number of nonce bytes that are random and stored. The remaining bytes are zero. */
const STORED_SIZE = 16;
/** The label of the key derivation, the ASCII letter X. */
const LABEL = 0x58;

/**
 * XAES-256-GCM on top of a function that encrypts one block. The step numbers are those of the
 * specification's "Detailed key derivation algorithm".
 */
export class Xaes implements Cipher {
  readonly #encryptBlock: EncryptBlock;
  readonly #subkey: Buffer;

  constructor(encryptBlock: EncryptBlock) {
    this.#encryptBlock = encryptBlock;
    this.#subkey = double(encryptBlock(Buffer.alloc(BLOCK_SIZE)));
  }

  encrypt(plaintext: Uint8Array, aad: Uint8Array): Buffer {
    const stored = randomBytes(STORED_SIZE);
    return Buffer.concat([stored, this.seal(nonceOf(stored), plaintext, aad)]);
  }

  decrypt(sealed: Uint8Array, aad: Uint8Array): Buffer | undefined {
    if (sealed.length < STORED_SIZE + GCM_TAG_SIZE) return undefined;
    const nonce = nonceOf(sealed.subarray(0, STORED_SIZE));
    return gcmOpen(this.#deriveKey(nonce), nonce.subarray(CONTEXT_SIZE), aad, sealed.subarray(STORED_SIZE));
  }

  /** Returns ciphertext || tag. The nonce has 24 bytes, and MUST NOT be used twice. */
  seal(nonce: Uint8Array, plaintext: Uint8Array, aad: Uint8Array): Buffer {
    const out = Buffer.alloc(plaintext.length + GCM_TAG_SIZE);
    gcmSeal(this.#deriveKey(nonce), nonce.subarray(CONTEXT_SIZE), aad, plaintext, out, 0);
    return out;
  }

  /** Derives the key of one message (steps 3 to 5). */
  #deriveKey(nonce: Uint8Array): KeyObject {
    const first = this.#mac(1, nonce);
    const second = this.#mac(2, nonce);
    const raw = Buffer.concat([first, second]);
    try {
      // AES is a permutation. A module that reports success without writing would give a key of zeros.
      if (first.equals(second)) throw new Pkcs11Error('failed', 'the token does not encrypt');
      return createSecretKey(raw);
    } finally {
      for (const secret of [first, second, raw]) secret.fill(0);
    }
  }

  #mac(counter: number, nonce: Uint8Array): Buffer {
    const block = Buffer.alloc(BLOCK_SIZE);
    block.set([0, counter, LABEL, 0]);
    block.set(nonce.subarray(0, CONTEXT_SIZE), BLOCK_SIZE - CONTEXT_SIZE);
    for (const [index, byte] of this.#subkey.entries()) block[index] = block.readUInt8(index) ^ byte;
    return this.#encryptBlock(block);
  }
}

const nonceOf = (stored: Uint8Array): Buffer => Buffer.concat([stored], NONCE_SIZE);

/** Derives the CMAC subkey in place, without branching on the secret (step 2; SP 800-38B, section 6.1). */
function double(block: Buffer): Buffer {
  const reduction = 0x87 & -(block.readUInt8(0) >> 7);
  for (const [index, byte] of block.entries()) block[index] = (byte << 1) | ((block[index + 1] ?? 0) >> 7);
  block[BLOCK_SIZE - 1] = block.readUInt8(BLOCK_SIZE - 1) ^ reduction;
  return block;
}
