/**
 * Low-level reads and writes of encrypted ("sealed") objects on the local disk. An object has either its own
 * file or a byte range in a pack, which is a file that many small objects share.
 */
import { closeSync, constants, fstatSync, openSync, read, readSync } from 'node:fs';
import { type FileHandle, open, rm } from 'node:fs/promises';
import { basename } from 'node:path';
import { promisify } from 'node:util';
import { DirectIo } from '@lockholm/base/files/direct-io';
import { checkNotReplaced, writeWhole } from '@lockholm/base/files/durable-file';
import { altered, missing } from '../envelope/object-errors.ts';
import type { PackLocation } from '../envelope/pack-location.ts';
import type { SealedBytes, Sink, Source } from '../envelope/sealed-bytes.ts';

/** A background sync starts after this many bytes, so that the final sync is short. */
const SYNC_BYTES = 16 * 1024 * 1024;
const FILE_MODE = 0o600;

/**
 * The flags for reading. O_NONBLOCK keeps the process from blocking if an attacker replaces a file with a
 * pipe.
 */
export const READ_ONLY = constants.O_RDONLY | constants.O_NONBLOCK;

/**
 * Reads up to `maxBytes` bytes at offset `start`, or none if the path is not a regular file. For few bytes, a
 * synchronous read takes less time than passing each step to the thread pool.
 */
export function readSmallFile(path: string, start: number, maxBytes: number): Buffer {
  const bytes = Buffer.allocUnsafe(maxBytes);
  const file = openSync(path, READ_ONLY);
  try {
    if (!fstatSync(file).isFile()) return bytes.subarray(0, 0);
    let size = 0;
    while (size < maxBytes) {
      const bytesRead = readSync(file, bytes, size, maxBytes - size, start + size);
      if (bytesRead === 0) break;
      size += bytesRead;
    }
    return bytes.subarray(0, size);
  } finally {
    closeSync(file);
  }
}

/** Returns the reader for a sealed object that has a file of its own. */
export const inFile = (path: string): SealedBytes => ({
  readSmall: (maxBytes) => readSmallFile(path, 0, maxBytes),
  async readInto(buffer) {
    // As for a small file, opening and closing take less time than passing them to the thread pool.
    const fd = openSync(path, READ_ONLY);
    try {
      const fill = fillFrom((...range) => readAt(fd, ...range), sizeOf(fd, path));
      return await fill(buffer, 0);
    } finally {
      closeSync(fd);
    }
  },
  async open() {
    const file = await open(path, READ_ONLY);
    try {
      return {
        fill: fillFrom((...range) => file.read(...range), sizeOf(file.fd, path)),
        close: () => file.close(),
      };
    } catch (error) {
      await file.close();
      throw error;
    }
  },
});

/**
 * Returns the reader for a sealed object in the pack at `path`. `generation` is its unique name, for errors.
 */
export function inPack(path: string, { at, size }: PackLocation, generation: string): SealedBytes {
  const readSmall = (maxBytes: number): Buffer => {
    const whole = readSmallFile(path, at, size);
    // All zeros means a hole in the file: compaction has freed this range, but an outdated database row still
    // refers to it.
    if (whole.every((byte) => byte === 0)) throw missing(Buffer.from(generation, 'hex'));
    return whole.subarray(0, maxBytes);
  };
  return {
    readSmall,
    readInto: async (buffer) => buffer.subarray(0, readSmall(size).copy(buffer)),
    async open() {
      const whole = readSmall(size);
      return {
        fill: async (buffer, position) => buffer.subarray(0, whole.subarray(position).copy(buffer)),
        close: async () => undefined,
      };
    },
  };
}

/** Returns the size of an open object file. Its inode is in memory, so this does not wait for the disk. */
function sizeOf(fd: number, path: string): number {
  const stats = fstatSync(fd);
  if (stats.isFile()) return stats.size;
  throw altered(Buffer.from(basename(path), 'hex'), 'it is not a regular file');
}

const readAt = promisify(read);
type Read = (buffer: Buffer, at: number, length: number, position: number) => Promise<{ bytesRead: number }>;

/**
 * Returns a `fill` function for a file. Object files never grow, so `fileSize` saves the read that would hit
 * EOF.
 */
function fillFrom(readPart: Read, fileSize: number): Source['fill'] {
  return async (buffer, position) => {
    let size = 0;
    while (size < buffer.length && position + size < fileSize) {
      const { bytesRead } = await readPart(buffer, size, buffer.length - size, position + size);
      if (bytesRead === 0) break;
      size += bytesRead;
    }
    return buffer.subarray(0, size);
  };
}

/** Writes a new file. After `finish`, its name is durable only once its folder is synced too. */
export class FileSink implements Sink {
  readonly #path: string;
  #file: FileHandle | undefined;
  #direct: DirectIo | undefined;
  #size = 0;
  /** The size of the file when the last background sync started. */
  #syncedSize = 0;
  #syncing: Promise<void> | undefined;

  constructor(path: string) {
    this.#path = path;
  }

  async write(...parts: Uint8Array[]): Promise<void> {
    const file = await this.#prepareWrite();
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    const { bytesWritten } = await file.writev(parts, this.#size);
    // On an almost full disk, a write stores only some of the bytes and reports no error.
    if (bytesWritten < length)
      await writeWhole(file, Buffer.concat(parts).subarray(bytesWritten), this.#size + bytesWritten);
    this.#size += length;
  }

  /** Like `write`, but bypasses the page cache if the bytes and the size of the file so far are aligned. */
  async writeDirectly(bytes: Uint8Array): Promise<void> {
    const file = await this.#prepareWrite();
    this.#direct ??= new DirectIo(file);
    await this.#direct.write(bytes, this.#size);
    this.#size += bytes.length;
  }

  async finish(): Promise<void> {
    // A FUSE or network file system may buffer the writes of each descriptor until it is closed.
    await this.#direct?.[Symbol.asyncDispose]();
    await this.#syncing;
    await this.#file?.datasync();
    if (this.#file !== undefined) checkNotReplaced(this.#path, this.#file);
    await this.#close();
  }

  async abort(): Promise<void> {
    await Promise.allSettled([this.#syncing, this.#direct?.[Symbol.asyncDispose]()]);
    await this.#close();
    await rm(this.#path, { force: true });
  }

  /** Returns the file, which the first call creates, and starts a background sync if one is due. */
  async #prepareWrite(): Promise<FileHandle> {
    this.#file ??= await open(this.#path, 'wx', FILE_MODE);
    if (this.#size - this.#syncedSize >= SYNC_BYTES) await this.#startSync(this.#file);
    return this.#file;
  }

  /** Starts to write the data so far to the disk, while more arrives. Only one such sync runs at a time. */
  async #startSync(file: FileHandle): Promise<void> {
    await this.#syncing;
    this.#syncedSize = this.#size;
    this.#syncing = file.datasync();
    this.#syncing.catch(() => undefined);
  }

  async #close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }
}
