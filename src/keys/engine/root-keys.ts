import { readSync } from 'node:fs';
import { KEY_SIZE } from './key-handle.ts';

/**
 * Reads the pipe from the supervisor to its end. The pipe carries the current root key, followed during a
 * rotation by the former one (`encodeRootKeys` in ../seal/file/root-keys.ts). The caller erases the keys.
 */
export function readRootKeys(fd: number): { readonly root: Buffer; readonly former: Buffer | undefined } {
  const bytes = Buffer.alloc(2 * KEY_SIZE + 1);
  let size = 0;
  for (let read = -1; read !== 0; size += read) read = readSync(fd, bytes, size, bytes.length - size, null);
  if (size !== KEY_SIZE && size !== 2 * KEY_SIZE) throw new Error('the root key has the wrong size');
  return {
    root: bytes.subarray(0, KEY_SIZE),
    former: size > KEY_SIZE ? bytes.subarray(KEY_SIZE, size) : undefined,
  };
}
