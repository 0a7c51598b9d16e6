/** Keeps secret keys in KeyObjects, and erases their raw bytes. */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';

/** The size in bytes of the root key, and of each of the server's internal keys (domain-state.ts). */
export const KEY_SIZE = 32;

/** Copies raw bytes into a KeyObject and erases them. */
export function keyHandle(raw: Buffer): KeyObject {
  const key = createSecretKey(raw);
  raw.fill(0);
  return key;
}

/** Generates a random 256-bit key. */
export const newSecret = (): KeyObject => keyHandle(randomBytes(KEY_SIZE));
