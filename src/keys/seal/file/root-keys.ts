/**
 * Generates root keys, and passes them from the supervisor to an engine through a pipe. The pipe carries the
 * current root key, followed during a rotation by the former one.
 */
import { readSync } from 'node:fs';
import { newSecret } from '../../engine/key-handle.ts';
import type { SealKeys } from './document.ts';
import { ROOT_KEY_SIZE } from './format.ts';

/** Returns the keys of a new seal, or, if `keys` is given, the keys that replace them in a rotation. */
export const newSealKeys = (keys?: SealKeys): SealKeys =>
  keys === undefined
    ? { root: newSecret(), hostSecrets: new Map() }
    : { root: newSecret(), former: keys.root, hostSecrets: keys.hostSecrets };

/** Returns the bytes to write to the pipe. The caller erases them. */
export function encodeRootKeys({ root, former }: SealKeys): Buffer {
  const parts = (former === undefined ? [root] : [root, former]).map((key) => key.export());
  const bytes = Buffer.alloc(parts.length * ROOT_KEY_SIZE);
  for (const [i, part] of parts.entries()) {
    bytes.set(part, i * ROOT_KEY_SIZE);
    part.fill(0);
  }
  return bytes;
}

/** Reads the pipe to its end. The caller erases the keys. */
export function readRootKeys(fd: number): { readonly root: Buffer; readonly former: Buffer | undefined } {
  const bytes = Buffer.alloc(2 * ROOT_KEY_SIZE + 1);
  let size = 0;
  for (let read = -1; read !== 0; size += read) read = readSync(fd, bytes, size, bytes.length - size, null);
  if (size !== ROOT_KEY_SIZE && size !== 2 * ROOT_KEY_SIZE)
    throw new Error('the root key has the wrong size');
  return {
    root: bytes.subarray(0, ROOT_KEY_SIZE),
    former: size > ROOT_KEY_SIZE ? bytes.subarray(ROOT_KEY_SIZE, size) : undefined,
  };
}
