/**
 * The type of a KMS ciphertext blob that was found in a file, and helpers for the parsers that find such
 * blobs.
 */

import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import { isObject } from '@lockholm/base/text/json';

/** A KMS ciphertext that was found in a file. Nothing in it can be trusted before KMS has decrypted it. */
export interface FoundBlob {
  readonly ciphertext: Buffer;
  /** The encryption context. It is empty if the format does not store one. */
  readonly context: EncryptionContext;
  /** The key that the file names, if any. The file's client passes it to Decrypt as `KeyId`. */
  readonly keyName: string | undefined;
}

/** Returns the value if it is an object whose members are all strings. */
export const asContext = (value: unknown): EncryptionContext | undefined =>
  isObject(value) && Object.values(value).every((each) => typeof each === 'string')
    ? (value as EncryptionContext)
    : undefined;

/** Returns undefined if the text is not JSON. */
export function readJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export const startsWith = (content: Buffer, prefix: string): boolean =>
  content.toString('latin1', 0, prefix.length) === prefix;
