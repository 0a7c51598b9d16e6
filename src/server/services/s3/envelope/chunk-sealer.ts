/**
 * Encrypts object content in chunks of 64 KiB with the STREAM construction (Hoang, Reyhanitabar, Rogaway,
 * Vizar 2015, "Online Authenticated-Encryption and its Nonce-Reuse Misuse-Resistance", section 7).
 *
 * Plaintext may arrive in pieces of any size. The nonce marks the last chunk, so a chunk is encrypted only
 * once it is known whether more data follows.
 */
import { sealChunk } from './gcm.ts';
import { CHUNK_SIZE, chunkNonce } from './layout.ts';

/** The initial buffer size. Small objects are frequent, and do not need the memory for a whole chunk. */
const SMALL = 8 * 1024;

/**
 * Encrypts one stream. Nonces count from zero, so the key MUST NOT be used for another stream. Its methods
 * return the next encrypted ("sealed") bytes as new buffers, which the caller owns.
 */
export class ChunkSealer {
  readonly #key: Uint8Array;
  /** Its first `#size` bytes are the plaintext of the next chunk. */
  #pending = Buffer.allocUnsafe(SMALL);
  #size = 0;
  #index = 0;

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  /** Returns the chunks that the piece completes. It keeps no reference to the piece. */
  push(piece: Buffer): Buffer[] {
    const sealed: Buffer[] = [];
    for (let at = 0; at < piece.length; ) {
      if (this.#size === CHUNK_SIZE) sealed.push(...this.#sealPending(false));
      const part = piece.subarray(at, at + CHUNK_SIZE - this.#size);
      at += part.length;
      // A full chunk that is known not to be the last can be sealed without buffering it.
      if (part.length === CHUNK_SIZE && at < piece.length) sealed.push(...this.#seal(part, false));
      else this.#keep(part);
    }
    return sealed;
  }

  /** Returns the last chunk. */
  finish(): Buffer[] {
    return this.#sealPending(true);
  }

  #keep(part: Buffer): void {
    if (this.#size + part.length > this.#pending.length) {
      const whole = Buffer.allocUnsafeSlow(CHUNK_SIZE);
      this.#pending.copy(whole, 0, 0, this.#size);
      this.#pending = whole;
    }
    this.#size += part.copy(this.#pending, this.#size);
  }

  #sealPending(last: boolean): Buffer[] {
    const chunk = this.#pending.subarray(0, this.#size);
    this.#size = 0;
    return this.#seal(chunk, last);
  }

  #seal(chunk: Buffer, last: boolean): Buffer[] {
    const nonce = chunkNonce(this.#index, last);
    this.#index += 1;
    return sealChunk(this.#key, nonce, chunk);
  }
}
