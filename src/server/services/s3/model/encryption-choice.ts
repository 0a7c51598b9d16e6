import type { RequestedKey } from './requested-key.ts';
import type { BucketEncryption } from './rows.ts';

/** `SSE-C` means encryption under a customer-provided key. */
export type ObjectEncryption =
  | BucketEncryption
  | { readonly algorithm: 'SSE-C'; readonly bucketKey?: boolean };

/** How new content is encrypted. */
export interface EncryptionChoice {
  readonly encryption: ObjectEncryption;
  readonly context: Readonly<Record<string, string>> | undefined;
  /** Present if a request writes under a KMS key. */
  readonly requestedKey?: RequestedKey | undefined;
}
