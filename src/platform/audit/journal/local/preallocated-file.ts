/**
 * A file for durable appends. Space is preallocated in the background, as zeros that records later overwrite.
 * Such a write does not change the file's size, so the file system need not commit metadata with it, which
 * takes most of the time of a small append.
 */
import { constants, writeSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { syncsOnWrite, writeDurably } from '@lockholm/base/files/durable-file';

const APPEND = constants.O_RDWR | constants.O_CREAT | syncsOnWrite;

/** The bounds of one preallocation, in bytes. Within them, it is as large as all records so far. */
const PREALLOCATE_MIN = 64 * 1024;
const PREALLOCATE_MAX = 1024 * 1024;
const ZEROS = Buffer.alloc(PREALLOCATE_MAX);
/**
 * A synchronous write that takes longer than `FAST_MS` disables such writes for `PAUSE_FACTOR` times its
 * duration. Slow writes therefore block the event loop for at most a fiftieth of the time.
 */
const FAST_MS = 1;
const PAUSE_FACTOR = 50;

/** An open file. The caller tracks where the records end, because the file size includes the zeros. */
export class PreallocatedFile {
  readonly #path: string;
  readonly #file: FileHandle;
  /** Where the preallocated space ends. */
  #allocatedEnd: number;
  #preallocating: Promise<void> | undefined;
  /** The `performance.now` time until which synchronous writes are disabled. */
  #slowUntil = 0;

  private constructor(path: string, file: FileHandle, size: number) {
    this.#path = path;
    this.#file = file;
    this.#allocatedEnd = size;
  }

  static async open(path: string): Promise<PreallocatedFile> {
    const file = await open(path, APPEND, 0o600);
    return new PreallocatedFile(path, file, (await file.stat()).size);
  }

  /**
   * Writes bytes, and resolves when they are durable. Set `isAlone` if the process is otherwise idle, to
   * allow a synchronous write.
   */
  async write(bytes: Buffer, position: number, isAlone = false): Promise<void> {
    // Wait for a preallocation in progress, so that its zeros do not overwrite the records.
    if (position + bytes.length > this.#allocatedEnd) await this.#preallocating;
    const written = isAlone ? this.#writeIfFast(bytes, position) : 0;
    if (written < bytes.length) await writeDurably(this.#file, bytes.subarray(written), position + written);
  }

  /**
   * Writes synchronously if that is enabled, and returns how many bytes are durable. For a single caller, the
   * round trip through the thread pool costs more than the write itself. But all other work waits meanwhile,
   * so a slow write disables this for a while.
   */
  #writeIfFast(bytes: Buffer, position: number): number {
    const began = performance.now();
    if (syncsOnWrite === 0 || began < this.#slowUntil || this.#preallocating !== undefined) return 0;
    const written = writeSync(this.#file.fd, bytes, 0, bytes.length, position);
    const ms = performance.now() - began;
    if (ms > FAST_MS) this.#slowUntil = began + PAUSE_FACTOR * ms;
    return written;
  }

  /**
   * Preallocates space after `end`, the end of the records. Never fails: without the space, writes only take
   * longer.
   */
  preallocate(end: number): void {
    const size = Math.min(Math.max(end, PREALLOCATE_MIN), PREALLOCATE_MAX);
    if (this.#preallocating !== undefined || this.#allocatedEnd - end > size / 2) return;
    const from = Math.max(end, this.#allocatedEnd);
    this.#preallocating = writeDurably(this.#file, ZEROS.subarray(0, size), from)
      // If the disk is full, leave the remaining space to records. Retry after about `size` more bytes.
      .catch(() => this.#file.truncate(from).catch(() => undefined))
      .then(() => {
        this.#allocatedEnd = from + size;
        this.#preallocating = undefined;
      });
  }

  /** Truncates the file to `end`, durably. */
  async truncate(end: number): Promise<void> {
    await this.#preallocating;
    const { size } = await this.#file.stat();
    if (size < end) throw new Error(`${this.#path} lost records`);
    this.#allocatedEnd = end;
    await this.#file.truncate(end);
    await this.#file.datasync();
  }

  async close(): Promise<void> {
    await this.#preallocating;
    await this.#file.close();
  }
}
