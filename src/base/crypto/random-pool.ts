/**
 * Generates random bytes in batches, because a call of the generator takes several times as long as a hash.
 */
import { randomFillSync } from 'node:crypto';

const POOL_SIZE = 8192;

/** A buffer of cryptographically secure random bytes. Each byte is erased from the pool when it is taken. */
export class RandomPool {
  readonly #pool = Buffer.alloc(POOL_SIZE);
  #at = POOL_SIZE;

  /** Fills `target[start..start + size)` with bytes that no other call gets. `size` is at most 8,192. */
  copy(target: Uint8Array, start: number, size: number): void {
    if (this.#at + size > POOL_SIZE) {
      randomFillSync(this.#pool);
      this.#at = 0;
    }
    const end = this.#at + size;
    this.#pool.copy(target, start, this.#at, end);
    this.#pool.fill(0, this.#at, end);
    this.#at = end;
  }

  take(size: number): Buffer {
    const out = Buffer.allocUnsafe(size);
    this.copy(out, 0, size);
    return out;
  }
}

const shared = new RandomPool();

/** Returns `size` random bytes, at most 8,192, from a shared pool. */
export const takeRandom = (size: number): Buffer => shared.take(size);
