/**
 * The types with which KMS operations are declared.
 *
 * A declaration states what the request pipeline and authorization.ts check before the operation's own
 * function runs: which input member names the key and in which forms, which key states are allowed, and which
 * permission is needed. It also lists the request parameters that the audit log shows.
 */

import type { KeyUsageType } from '@lockholm/base/aws/shapes/kms';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { Json } from '@lockholm/base/text/json';
import type { Kms, KmsCall } from '../dependencies.ts';
import type { StoredKeyStore } from '../model/cloudhsm-key-store.ts';
import type { StoredExternalStore } from '../model/external-key-store.ts';
import type { KeyForms, StoredKey } from '../model/key-lookup.ts';
import type { ConditionMembers, ConditionSource, KeyTarget } from './condition-keys.ts';
import type { KeyRule } from './key-rule.ts';

interface Common<Input> {
  readonly action: KeyRule['action'];
  readonly readOnly: boolean;
  /**
   * Input members that CloudTrail shows as request parameters. They must never include plaintext, ciphertext,
   * keys or tokens.
   */
  readonly audit: readonly (keyof Input & string)[];
  /** Maps each condition key of the request to the input member that holds its value. */
  readonly conditions?: ConditionMembers<keyof Input & string>;
  /** Returns the permissions that the caller needs in addition to the operation's main one. */
  alsoNeeds?(input: Input, call: KmsCall, kms: Kms): MaybePromise<readonly KeyTarget[]>;
  /** Validates the request on its own, before the key's usage and state are checked. */
  check?(input: Input): void;
}

/**
 * An operation on the key that one input member names. `Usage` narrows the key that `run` receives to
 * `usage`.
 */
export interface KeyOperationDeclaration<Input, Output, Usage extends KeyUsageType = KeyUsageType>
  extends Common<Input>,
    KeyRule {
  readonly kind: 'key';
  /** The input member that names the key. */
  readonly key: keyof Input & string;
  /** Whether that member may also be an alias. */
  readonly forms: KeyForms;
  /**
   * The input member that names an algorithm, which the key must support. It defaults to SYMMETRIC_DEFAULT.
   */
  readonly algorithm?: keyof Input & string;
  run(
    input: Input,
    call: KmsCall,
    key: StoredKey & { readonly value: { readonly usage: Usage } },
    kms: Kms,
  ): MaybePromise<Output>;
}

/** An operation on the account and Region. */
export interface AccountOperationDeclaration<Input, Output> extends Common<Input> {
  readonly kind: 'account';
  /** Returns the ARN to authorize the call against. Default: `*`. */
  resource?(input: Input, call: KmsCall): string;
  /** The key that a request creates, for condition keys. */
  newKey?(input: Input, call: KmsCall): ConditionSource['newKey'];
  /**
   * Returns the input without any extension that AWS's model would reject. The result is validated and
   * logged.
   */
  modelled?(input: Input, kms: Kms): Input;
  run(input: Input, call: KmsCall, kms: Kms): MaybePromise<Output>;
}

/** An operation on the custom key store that CustomKeyStoreId names. */
export interface StoreOperationDeclaration<Input, Output> extends Common<Input> {
  run(input: Input, call: KmsCall, store: StoredKeyStore, kms: Kms): MaybePromise<Output>;
  /** Runs instead of `run` if the store is an external key store. */
  runExternal(input: Input, call: KmsCall, store: StoredExternalStore, kms: Kms): MaybePromise<Output>;
}

/**
 * An operation that finds its own resources, and lists the permissions (targets) to check. The first target
 * has the declaration's `action`.
 */
export interface CustomOperationDeclaration<Input, Output, Found> extends Common<Input> {
  readonly kind: 'custom';
  find(input: Input, call: KmsCall, kms: Kms): MaybePromise<Found>;
  targets(found: Found, call: KmsCall): readonly KeyTarget[];
  run(input: Input, call: KmsCall, found: Found, kms: Kms): MaybePromise<Output>;
}

export type KmsDeclaration =
  | KeyOperationDeclaration<Record<string, Json>, unknown>
  | AccountOperationDeclaration<Record<string, Json>, unknown>
  | CustomOperationDeclaration<Record<string, Json>, unknown, unknown>;
