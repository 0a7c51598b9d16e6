/**
 * Appends encrypted small objects to one pack, a file that many small objects share, and makes them durable
 * in batches.
 */
import { constants } from 'node:fs';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { randomBytes } from '@lockholm/base/crypto/random';
import { checkNotReplaced, syncFolder, syncsOnWrite, writeDurably } from '@lockholm/base/files/durable-file';

const FLAGS = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | syncsOnWrite;
const MODE = 0o600;

/** Returns an empty batch: the objects for one disk write, and the promise that they are durable. */
function newBatch() {
  const parts: Buffer[] = [];
  const durable = Promise.withResolvers<void>();
  // Avoid an unhandled rejection: a call that fails for another reason never awaits this promise.
  durable.promise.catch(() => undefined);
  return { parts, durable };
}

/**
 * Appends with group commit: all objects added during a write are made durable together by the next write.
 */
export class PackWriter {
  readonly name = randomBytes(16).toString('hex');
  readonly #path: string;
  #file: FileHandle | undefined;
  /** Bytes that were added. */
  #size = 0;
  /** Bytes that are durable. */
  #written = 0;
  #waiting = newBatch();
  #work: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;

  constructor(folder: string) {
    this.#path = join(folder, this.name);
  }

  get size(): number {
    return this.#size;
  }
  /** Whether a write has failed. Nothing may be added then, because the state of the file is unknown. */
  get failed(): boolean {
    return this.#failure !== undefined;
  }

  /** Queues the bytes and returns their offset. They MUST NOT be modified until `durable` settles. */
  add(bytes: Buffer): { readonly at: number; readonly durable: Promise<void> } {
    const at = this.#size;
    this.#size += bytes.length;
    this.#waiting.parts.push(bytes);
    this.#work ??= this.#run();
    return { at, durable: this.#waiting.durable.promise };
  }

  /**
   * Waits for pending writes and closes the file. It never rejects: failures are reported through `durable`.
   */
  async close(): Promise<void> {
    await this.#work;
    await this.#file?.close().catch(() => undefined);
  }

  /**
   * Writes until the queue is empty. It yields first, so that objects from one event loop turn share a write.
   */
  async #run(): Promise<void> {
    await turn();
    while (this.#waiting.parts.length > 0) {
      const batch = this.#waiting;
      this.#waiting = newBatch();
      try {
        if (this.#failure !== undefined) throw this.#failure.error;
        await this.#write(Buffer.concat(batch.parts));
        batch.durable.resolve();
      } catch (error) {
        batch.durable.reject(error);
        await this.#giveUp(error);
      }
    }
    this.#work = undefined;
  }

  async #write(bytes: Buffer): Promise<void> {
    if (this.#file === undefined) {
      this.#file = await open(this.#path, FLAGS, MODE);
      await syncFolder(dirname(this.#path));
    }
    await writeDurably(this.#file, bytes, this.#written);
    checkNotReplaced(this.#path, this.#file);
    this.#written += bytes.length;
  }

  /** Records the failure and discards the bytes that are not durable, because the disk may be full. */
  async #giveUp(error: unknown): Promise<void> {
    this.#failure ??= { error };
    try {
      if (this.#written === 0) await rm(this.#path, { force: true });
      else await this.#file?.truncate(this.#written);
    } catch {
      // No database row refers to these bytes, so they are reclaimed later.
    }
  }
}
