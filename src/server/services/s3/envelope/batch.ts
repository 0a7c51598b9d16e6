import { release } from './release.ts';

const SMALL = 8 * 1024;

/** A reusable buffer that collects bytes for a single write. */
export class Batch {
  readonly #usual: number;
  #memory: Buffer;
  #size = 0;

  /** The buffer starts small, for small objects, and grows to `usual` bytes when that is not enough. */
  constructor(usual: number) {
    this.#usual = usual;
    this.#memory = Buffer.allocUnsafe(SMALL);
  }

  get size(): number {
    return this.#size;
  }

  /** A view of the collected bytes. It is valid until `clear` is called. */
  get bytes(): Buffer {
    return this.#memory.subarray(0, this.#size);
  }

  /** Appends a copy of the bytes. */
  add(bytes: Uint8Array): void {
    const size = this.#size + bytes.length;
    if (size > this.#memory.length) this.#grow(size);
    this.#memory.set(bytes, this.#size);
    this.#size = size;
  }

  clear(): void {
    this.#size = 0;
  }

  /** Frees the memory. The batch and its views MUST NOT be used afterwards. */
  release(): void {
    release(this.#memory);
  }

  #grow(size: number): void {
    const grown = Buffer.allocUnsafeSlow(size <= this.#usual ? this.#usual : 2 * size);
    grown.set(this.bytes);
    this.#memory = grown;
  }
}
