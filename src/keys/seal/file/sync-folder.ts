/**
 * A synchronous fsync of a folder. It is separate from file.ts, so that the HSM host and the API process do
 * not load the code that unseals.
 */
import { closeSync, constants, fsyncSync, openSync } from 'node:fs';

/** Makes the names in a folder durable. */
export function syncFolder(path: string): void {
  const fd = openSync(path, constants.O_RDONLY);
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}
