/**
 * This function is not in file.ts, so that the HSM host and the front do not load the code that opens the
 * seal.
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
