/** Writes the file of a large object with direct I/O. */
import { AlignedBuffers, type BorrowedBuffer } from '@lockholm/base/files/direct-io';
import type { Sink } from '../envelope/sealed-bytes.ts';
import { FileSink } from './file-bytes.ts';

/** The number of bytes per write. upload-memory.ts counts two such batches for each upload. */
const BATCH = 1024 * 1024;
const MAX_IDLE_BUFFERS = 8;

const buffers = new AlignedBuffers(BATCH, MAX_IDLE_BUFFERS);

/**
 * Collects bytes in one aligned buffer while it writes another. If a write fails, a later `write` or `finish`
 * rejects. After `finish`, the file's name is durable only once its folder is synced too.
 */
export class LargeFileSink implements Sink {
  readonly isBuffered = true;
  readonly #file: FileSink;
  /** Its first `#size` bytes are the next batch. */
  #batch: BorrowedBuffer | undefined;
  #size = 0;
  /** The write of the previous batch, which returns that batch's buffer to the pool. */
  #writing: Promise<void> | undefined;

  constructor(path: string) {
    this.#file = new FileSink(path);
  }

  async write(...parts: Uint8Array[]): Promise<void> {
    for (const part of parts)
      for (let at = 0; at < part.length; ) {
        const fitting = part.subarray(at, at + BATCH - this.#size);
        this.#batch ??= buffers.borrow();
        this.#batch.bytes.set(fitting, this.#size);
        this.#size += fitting.length;
        at += fitting.length;
        if (this.#size === BATCH) await this.#flush();
      }
  }

  async finish(): Promise<void> {
    await this.#flush();
    await this.#writing;
    await this.#file.finish();
  }

  async abort(): Promise<void> {
    this.#batch?.[Symbol.dispose]();
    this.#batch = undefined;
    await this.#writing?.catch(() => undefined);
    await this.#file.abort();
  }

  /** Waits for the previous write, then starts writing the current batch. */
  async #flush(): Promise<void> {
    await this.#writing;
    this.#writing = this.#writeBatch();
    // The next flush, `finish` or `abort` awaits the write.
    this.#writing.catch(() => undefined);
  }

  async #writeBatch(): Promise<void> {
    using batch = this.#batch;
    const size = this.#size;
    this.#batch = undefined;
    this.#size = 0;
    if (batch !== undefined) await this.#file.writeDirectly(batch.bytes.subarray(0, size));
  }
}
