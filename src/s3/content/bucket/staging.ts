/**
 * Buffers each part of an upload to the external content bucket until the part is complete, and only then
 * passes it to the BucketClient. The client has a memory budget for parts, which slow uploaders would
 * otherwise exhaust.
 */
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { randomUUID } from '@lockholm/base/crypto/random';
import { freeSpace, spaceForContent } from '@lockholm/base/files/disk-space';
import { writeWhole } from '@lockholm/base/files/durable-file';
import { PART_BYTES } from '@lockholm/platform/bucket/upload';

/** Parts are copied into reusable blocks, because the garbage collector frees large buffers too late. */
const BLOCK = 256 * 1024;

interface StagedPart {
  readonly blocks: Buffer[];
  /** The bytes in `blocks`. */
  size: number;
  /** The temporary file for the `spooled` bytes that follow the blocks. */
  file: FileHandle | undefined;
  spooled: number;
}

/** Keeps incomplete parts in memory up to a limit, and spools the rest to unlinked temporary files. */
export class Staging {
  readonly #folder: string;
  /**
   * The memory of the blocks that are ready for reuse. The references are weak, so that the garbage collector
   * frees the blocks when uploads no longer need them.
   */
  readonly #idle: WeakRef<ArrayBufferLike>[] = [];
  /** The memory of all blocks, to distinguish them from other chunks in `recycle`. */
  readonly #blocks = new WeakSet<ArrayBufferLike>();
  /** How many more blocks the incomplete parts may use. */
  #freeBlocks: number;

  constructor(folder: string, memoryBytes: number) {
    this.#folder = folder;
    this.#freeBlocks = Math.floor(memoryBytes / BLOCK);
  }

  /**
   * Yields a copy of the input, but holds each part back until it is complete. Throws an error with the code
   * `full` if a part fits neither in memory nor on the disk.
   */
  async *inWholeParts(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
    const part: StagedPart = { blocks: [], size: 0, file: undefined, spooled: 0 };
    let wanted = PART_BYTES;
    try {
      for await (const chunk of chunks)
        for (let at = 0; at < chunk.length; ) {
          if (wanted === 0) {
            yield* this.#drain(part);
            // The client sends a part when it gets the first byte of the next.
            yield Buffer.from(chunk.subarray(at, at + 1));
            at += 1;
            wanted = PART_BYTES - 1;
          }
          const piece = chunk.subarray(at, at + wanted);
          await this.#spool(part, this.#keep(part, piece));
          at += piece.length;
          wanted -= piece.length;
        }
      yield* this.#drain(part);
    } finally {
      this.#freeBlocks += part.blocks.length;
      await part.file?.close();
    }
  }

  /** Makes the chunks that `inWholeParts` has yielded available for reuse. */
  recycle(chunks: readonly Uint8Array[]): void {
    for (const { buffer } of chunks) if (this.#blocks.has(buffer)) this.#idle.push(new WeakRef(buffer));
  }

  #takeBlock(): Buffer {
    while (this.#idle.length > 0) {
      const memory = this.#idle.pop()?.deref();
      if (memory !== undefined) return Buffer.from(memory);
    }
    const block = Buffer.allocUnsafeSlow(BLOCK);
    this.#blocks.add(block.buffer);
    return block;
  }

  /** Copies as much as the limit allows into memory, and returns the rest. */
  #keep(part: StagedPart, piece: Uint8Array): Uint8Array {
    let rest = piece;
    while (rest.length > 0 && part.spooled === 0) {
      const at = part.size % BLOCK;
      if (at === 0 && this.#freeBlocks === 0) break;
      if (at === 0) {
        this.#freeBlocks -= 1;
        part.blocks.push(this.#takeBlock());
      }
      const taken = rest.subarray(0, BLOCK - at);
      part.blocks.at(-1)?.set(taken, at);
      part.size += taken.length;
      rest = rest.subarray(taken.length);
    }
    return rest;
  }

  async #spool(part: StagedPart, piece: Uint8Array): Promise<void> {
    if (piece.length === 0) return;
    if (spaceForContent(freeSpace(this.#folder)).bytes < piece.length)
      throw Object.assign(new Error('the disk has no space for the parts of uploads'), { code: 'full' });
    if (part.file === undefined) {
      const path = join(this.#folder, randomUUID());
      part.file = await open(path, 'wx+', 0o600);
      await unlink(path);
    }
    await writeWhole(part.file, piece, part.spooled);
    part.spooled += piece.length;
  }

  /** Yields the part's bytes from memory and then from its file, and leaves the part empty. */
  async *#drain(part: StagedPart): AsyncGenerator<Buffer> {
    for (let block = part.blocks.shift(); block !== undefined; block = part.blocks.shift()) {
      const size = Math.min(BLOCK, part.size);
      this.#freeBlocks += 1;
      part.size -= size;
      yield block.subarray(0, size);
    }
    for (let at = 0; part.file !== undefined && at < part.spooled; at += BLOCK) {
      const size = Math.min(BLOCK, part.spooled - at);
      const { buffer, bytesRead } = await part.file.read(this.#takeBlock(), 0, size, at);
      if (bytesRead < size) throw new Error('a staged part ends too early');
      yield buffer.subarray(0, size);
    }
    part.spooled = 0;
  }
}
