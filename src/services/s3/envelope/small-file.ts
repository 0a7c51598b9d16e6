/** Reads small files and ranges synchronously, which takes less time than passing each step to the thread pool. */
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs';

/** The limit for synchronous reads, in bytes. Every object of one chunk is below it. */
export const SMALL_FILE = 128 * 1024;

/** If an attacker replaced the file with a pipe, opening it must not block the process. */
export const READ_ONLY = constants.O_RDONLY | constants.O_NONBLOCK;

/** Reads up to `maxBytes` bytes at offset `start`. Returns no bytes if the path is not a regular file. */
export function readSmallFile(path: string, start: number, maxBytes: number): Buffer {
  const bytes = Buffer.allocUnsafe(maxBytes);
  const file = openSync(path, READ_ONLY);
  try {
    if (!fstatSync(file).isFile()) return bytes.subarray(0, 0);
    let size = 0;
    while (size < maxBytes) {
      const read = readSync(file, bytes, size, maxBytes - size, start + size);
      if (read === 0) break;
      size += read;
    }
    return bytes.subarray(0, size);
  } finally {
    closeSync(file);
  }
}
