/**
 * Generates root keys, and encodes them for the pipe from the supervisor to an engine, which
 * ../../engine/root-keys.ts reads.
 */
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
