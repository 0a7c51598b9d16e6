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

/** The result of parsing one file for ciphertexts. */
export interface Findings {
  readonly blobs: readonly FoundBlob[];
  /**
   * Whether the file shows signs of more blobs in the parser's format. A parser counts those signs with a
   * plain search, so that the count does not share the parser's blind spots.
   */
  readonly isPartial: boolean;
}

export const NOTHING: Findings = { blobs: [], isPartial: false };

/** Returns how often a text occurs in the content. */
export function countOf(content: Buffer | string, text: string): number {
  let count = 0;
  for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text, at + text.length)) count++;
  return count;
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
