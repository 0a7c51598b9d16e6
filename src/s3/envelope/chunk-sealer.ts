/**
 * Encrypts object content in chunks of 64 KiB with the STREAM construction (Hoang, Reyhanitabar, Rogaway,
 * Vizar 2015, "Online Authenticated-Encryption and its Nonce-Reuse Misuse-Resistance", section 7).
 *
 * Plaintext may arrive in pieces of any size. The nonce marks the last chunk, so a chunk is encrypted only
 * once it is known whether more data follows: either from the next piece, or from the stream's length.
 */
import type { CipherGCM } from 'node:crypto';
import { gcmCipher } from '@lockholm/base/crypto/gcm';
import { sealChunk } from './gcm.ts';
import { CHUNK_SIZE, chunkNonce } from './layout.ts';

/** The initial buffer size. Small objects are frequent, and do not need the memory for a whole chunk. */
const SMALL = 8 * 1024;

/**
 * Encrypts one stream. Nonces count from zero, so the key MUST NOT be used for another stream. Its methods
 * return the next encrypted ("sealed") bytes as new buffers, which the caller owns.
 */
export interface Sealer {
  /** Adds plaintext. The caller MUST iterate the whole result, and may reuse the piece afterwards. */
  push(piece: Buffer): Iterable<Buffer>;
  /** Ends the stream. */
  finish(): Buffer[];
}

/** Returns a sealer. If it gets the exact length of the plaintext, it is slower but buffers nothing. */
export const createSealer = (key: Uint8Array, exactLength: number | undefined): Sealer =>
  exactLength === undefined ? new ChunkSealer(key) : new PieceSealer(key, exactLength);

/** Collects the plaintext of each chunk, and encrypts it in one step. */
export class ChunkSealer implements Sealer {
  readonly #key: Uint8Array;
  /** Its first `#size` bytes are the plaintext of the next chunk. */
  #pending = Buffer.allocUnsafe(SMALL);
  #size = 0;
  #index = 0;

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  /** Yields the chunks that the piece completes, and encrypts each only when it is asked for. */
  *push(piece: Buffer): Generator<Buffer> {
    for (let at = 0; at < piece.length; ) {
      if (this.#size === CHUNK_SIZE) yield* this.#sealPending(false);
      const part = piece.subarray(at, at + CHUNK_SIZE - this.#size);
      at += part.length;
      // A full chunk that is known not to be the last can be sealed without buffering it.
      if (part.length === CHUNK_SIZE && at < piece.length) yield* this.#seal(part, false);
      else this.#keep(part);
    }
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

/**
 * Encrypts each piece at once, and produces the same bytes as ChunkSealer. Its methods throw RangeError if
 * the stream has another length than announced, so the last chunk of such a stream never gets a tag.
 */
class PieceSealer implements Sealer {
  readonly #key: Uint8Array;
  readonly #length: number;
  /** The number of bytes of plaintext so far. */
  #size = 0;
  /** Encrypts the current chunk. */
  #cipher: CipherGCM;

  constructor(key: Uint8Array, length: number) {
    this.#key = key;
    this.#length = length;
    this.#cipher = this.#beginChunk();
  }

  push(piece: Buffer): Buffer[] {
    if (this.#size + piece.length > this.#length) throw new RangeError('the stream is longer than announced');
    const sealed: Buffer[] = [];
    for (let at = 0; at < piece.length; ) {
      const part = piece.subarray(at, at + CHUNK_SIZE - (this.#size % CHUNK_SIZE));
      sealed.push(this.#cipher.update(part));
      at += part.length;
      this.#size += part.length;
      if (this.#size % CHUNK_SIZE === 0 && this.#size < this.#length) {
        sealed.push(this.#endChunk());
        this.#cipher = this.#beginChunk();
      }
    }
    return sealed;
  }

  finish(): Buffer[] {
    if (this.#size < this.#length) throw new RangeError('the stream is shorter than announced');
    return [this.#endChunk()];
  }

  #beginChunk(): CipherGCM {
    const isLast = this.#size + CHUNK_SIZE >= this.#length;
    return gcmCipher(this.#key, chunkNonce(this.#size / CHUNK_SIZE, isLast));
  }

  /** Returns the chunk's tag. */
  #endChunk(): Buffer {
    this.#cipher.final();
    return this.#cipher.getAuthTag();
  }
}
