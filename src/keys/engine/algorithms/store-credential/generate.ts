/**
 * Generates the password with which a custom key store logs in to its CloudHSM cluster as `kmsuser`. As in
 * AWS KMS, it has 32 letters and digits (190 random bits).
 */
import { randomBelow } from '@lockholm/base/crypto/random';

const ALPHABET = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';
const LENGTH = 32;

/** Returns a new password as ASCII bytes, which the caller erases. */
export function generatePassword(): Buffer {
  const password = Buffer.alloc(LENGTH);
  for (let i = 0; i < LENGTH; i++) password[i] = ALPHABET.charCodeAt(randomBelow(ALPHABET.length));
  return password;
}
