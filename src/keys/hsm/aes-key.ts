/** Generates the AES keys of an HSM's users, of its store and of its backups. */
import { createSecretKey, type KeyObject } from 'node:crypto';
import { randomBytes } from '@lockholm/base/crypto/random';

export const AES_KEY_SIZE = 32;

/** Generates a key of `size` bytes, and erases the temporary copy of its bytes. */
export function newAesKey(size: number): KeyObject {
  const raw = randomBytes(size);
  const key = createSecretKey(raw);
  raw.fill(0);
  return key;
}
