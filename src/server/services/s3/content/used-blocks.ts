import type { PackLocation } from '../envelope/pack-location.ts';

/** The usual block size of file systems. */
export const BLOCK = 4096;

/**
 * The blocks of one pack that objects use. A bit for each makes 1 KiB for a full pack, however many objects
 * it has.
 */
export class UsedBlocks {
  /** The bytes of the objects. One that was added twice counts twice. */
  bytes = 0;
  #bits = new Uint8Array(0);
  #end = 0;

  add({ at, size }: Pick<PackLocation, 'at' | 'size'>): void {
    this.bytes += size;
    this.#end = Math.max(this.#end, at + size);
    const length = Math.ceil(this.#end / BLOCK / 8);
    if (length > this.#bits.length) {
      const longer = new Uint8Array(length);
      longer.set(this.#bits);
      this.#bits = longer;
    }
    for (let block = Math.floor(at / BLOCK); block * BLOCK < at + size; block++)
      this.#bits[block >> 3] = (this.#bits[block >> 3] ?? 0) | (1 << (block & 7));
  }

  /** Returns the used blocks in order. The last one ends with its last object. */
  list(): Pick<PackLocation, 'at' | 'size'>[] {
    const blocks: Pick<PackLocation, 'at' | 'size'>[] = [];
    for (let block = 0, at = 0; at < this.#end; block++, at += BLOCK)
      if ((this.#bits[block >> 3] ?? 0) & (1 << (block & 7)))
        blocks.push({ at, size: Math.min(BLOCK, this.#end - at) });
    return blocks;
  }
}
