/**
 * STREAM (Hoang, Reyhanitabar, Rogaway, Vizar 2015, "Online Authenticated-Encryption and its Nonce-Reuse
 * Misuse-Resistance", section 7) over chunks of 64 KiB. Takes plaintext in pieces of any size; a chunk is
 * sealed only once it is known whether more follows.
 */
import { Batch } from './batch.ts';
import { sealTo } from './gcm.ts';
import { CHUNK_SIZE, chunkNonce } from './layout.ts';

/** Encrypts one stream. Nonces count from zero, so the key MUST NOT be used for another stream. */
export class ChunkSealer {
  readonly #key: Uint8Array;
  readonly #pending = new Batch(CHUNK_SIZE);
  #index = 0;

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  /** Encrypts the piece and appends the completed chunks to `ready`. It keeps no reference to the piece. */
  push(piece: Buffer, ready: Batch): void {
    for (let at = 0; at < piece.length; ) {
      if (this.#pending.size === CHUNK_SIZE) this.#sealPending(false, ready);
      const part = piece.subarray(at, at + CHUNK_SIZE - this.#pending.size);
      at += part.length;
      // A full chunk that is known not to be the last can be sealed without buffering it.
      if (part.length === CHUNK_SIZE && at < piece.length) this.#seal(part, false, ready);
      else this.#pending.add(part);
    }
  }

  finish(ready: Batch): void {
    this.#sealPending(true, ready);
  }

  #sealPending(last: boolean, ready: Batch): void {
    this.#seal(this.#pending.bytes, last, ready);
    this.#pending.clear();
  }

  #seal(chunk: Buffer, last: boolean, ready: Batch): void {
    sealTo((part) => ready.add(part), this.#key, chunkNonce(this.#index, last), chunk);
    this.#index += 1;
  }
}
