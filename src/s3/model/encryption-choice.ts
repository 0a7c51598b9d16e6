/**
 * The types that describe how a new object is encrypted. `chooseEncryption` in encryption.ts makes the
 * choice.
 */

import type { RequestedKey } from './requested-key.ts';
import type { BucketEncryption } from './rows.ts';

/** `SSE-C` means encryption under a customer-provided key. */
export type ObjectEncryption =
  BucketEncryption | { readonly algorithm: 'SSE-C'; readonly bucketKey?: boolean };

/** How new content is encrypted. */
export interface EncryptionChoice {
  readonly encryption: ObjectEncryption;
  /** The encryption context that the client sent, if any. */
  readonly context: Readonly<Record<string, string>> | undefined;
  /** The KMS key, for evaluating policy conditions. Present if the request writes under a KMS key. */
  readonly requestedKey?: RequestedKey | undefined;
}
