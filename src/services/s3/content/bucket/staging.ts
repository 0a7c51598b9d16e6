/**
 * Collects each part of an upload before the bucket's client sees it. The client has memory for only a few parts, and
 * slow senders would otherwise hold all of it.
 */
import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { PART_BYTES } from '../../../../platform/bucket/upload.ts';
import { spaceForContent } from '../../../../platform/database/disk-space.ts';
import { writeWhole } from '../../../../platform/database/durable-file.ts';

const READ_BYTES = 1024 * 1024;

/** Keeps incomplete parts in memory up to a limit, and beyond it in files without a name. */
export class Staging {
  readonly #folder: string;
  #freeBytes: number;

  constructor(folder: string, memoryBytes: number) {
    this.#folder = folder;
    this.#freeBytes = memoryBytes;
  }

  /** Yields the same bytes, but pauses only between parts. Throws a full disk's error if a part fits nowhere. */
  async *inWholeParts(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    const part: StagedPart = { chunks: [], file: undefined, spooled: 0 };
    // The client sends a part when it gets the first byte of the next.
    let wanted = PART_BYTES + 1;
    try {
      for await (const chunk of chunks)
        for (let at = 0; at < chunk.length; ) {
          const piece = chunk.subarray(at, at + wanted);
          await this.#add(part, piece);
          at += piece.length;
          wanted -= piece.length;
          if (wanted > 0) continue;
          yield* this.#drain(part);
          wanted = PART_BYTES;
        }
      yield* this.#drain(part);
    } finally {
      for (const { length } of part.chunks) this.#freeBytes += length;
      await part.file?.close();
    }
  }

  async #add(part: StagedPart, piece: Buffer): Promise<void> {
    if (part.spooled === 0 && piece.length <= this.#freeBytes) {
      this.#freeBytes -= piece.length;
      part.chunks.push(piece);
      return;
    }
    if (spaceForContent(this.#folder).bytes < piece.length)
      throw Object.assign(new Error('the disk has no space for the parts of uploads'), { code: 'full' });
    if (part.file === undefined) {
      const path = join(this.#folder, randomUUID());
      part.file = await open(path, 'wx+', 0o600);
      await unlink(path);
    }
    await writeWhole(part.file, piece, part.spooled);
    part.spooled += piece.length;
  }

  async *#drain(part: StagedPart): AsyncGenerator<Buffer> {
    for (let chunk = part.chunks.shift(); chunk !== undefined; chunk = part.chunks.shift()) {
      this.#freeBytes += chunk.length;
      yield chunk;
    }
    for (let at = 0; part.file !== undefined && at < part.spooled; at += READ_BYTES) {
      const size = Math.min(READ_BYTES, part.spooled - at);
      const { buffer, bytesRead } = await part.file.read(Buffer.allocUnsafe(size), 0, size, at);
      if (bytesRead < size) throw new Error('a staged part ends too early');
      yield buffer;
    }
    part.spooled = 0;
  }
}

interface StagedPart {
  readonly chunks: Buffer[];
  /** Has the `spooled` bytes that follow the chunks. */
  file: FileHandle | undefined;
  spooled: number;
}
