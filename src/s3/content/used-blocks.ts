import type { PackLocation } from '../envelope/pack-location.ts';

/** The usual block size of file systems. */
export const BLOCK = 4096;

/**
 * A bitmap of the disk blocks that undeleted objects use in one pack (a file that small objects share).
 * Compaction keeps only these blocks. The bitmap of a full pack takes 1 KiB, regardless of the number of
 * objects.
 */
export class UsedBlocks {
  /** The total size of the objects. An object that is added twice counts twice. */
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

  /** Returns the used blocks in order. The last block is truncated to the end of the last object. */
  list(): Pick<PackLocation, 'at' | 'size'>[] {
    const blocks: Pick<PackLocation, 'at' | 'size'>[] = [];
    for (let block = 0, at = 0; at < this.#end; block++, at += BLOCK)
      if ((this.#bits[block >> 3] ?? 0) & (1 << (block & 7)))
        blocks.push({ at, size: Math.min(BLOCK, this.#end - at) });
    return blocks;
  }
}
