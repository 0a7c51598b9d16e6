/**
 * The rows of the operation table. A row declares what the pipeline and the wrapper in behaviour.ts do before an
 * operation's own function runs: which member names the key and in which forms, in which states and with which action
 * it may be used, and which request parameters the journal shows.
 */

import type { Target } from '../../core/call.ts';
import type { Json } from '../../core/json.ts';
import type { MaybePromise } from '../../core/maybe-promise.ts';
import type * as model from '../../core/shapes/kms.ts';
import type { KeyUsageType } from '../../core/shapes/kms.ts';
import type { InputOf, NameIn, OutputOf } from '../../core/shapes/operation-model.ts';
import type { Fields } from '../../platform/api/services.ts';
import type { OperationRow } from '../../platform/service/operation.ts';
import { kmsBehaviour } from './behaviour.ts';
import type { StoredExternalStore } from './external-store.ts';
import type { StoredKeyStore } from './key-store.ts';
import type { KeyForms } from './keys.ts';
import type { Kms, KmsCall, StoredKey } from './kms.ts';
import type { Subject } from './rules/condition-values.ts';
import type { KeyRule } from './rules/key-rule.ts';

/**
 * The condition keys whose values come from the request (KMS developer guide, "Condition keys"). Those that describe
 * the KMS key apply to all operations.
 */
export type ConditionKey = `kms:${
  | 'BypassPolicyLockoutSafetyCheck'
  | 'DataKeyPairSpec'
  | 'EncapsulationAlgorithm'
  | 'EncryptionAlgorithm'
  | 'EncryptionContext'
  | 'ExpirationModel'
  | 'GranteePrincipal'
  | 'GranteeServicePrincipal'
  | 'GrantOperations'
  | 'KeyAgreementAlgorithm'
  | 'MacAlgorithm'
  | 'MessageType'
  | 'PrimaryRegion'
  | 'ReplicaRegion'
  | 'RetiringPrincipal'
  | 'RetiringServicePrincipal'
  | 'RotationPeriodInDays'
  | 'ScheduleKeyDeletionPendingWindowInDays'
  | 'SigningAlgorithm'
  | 'ValidTo'
  | 'WrappingAlgorithm'
  | 'WrappingKeySpec'}`;

interface Common<Input> {
  readonly action: KeyRule['action'];
  readonly readOnly: boolean;
  /** Input members that CloudTrail shows as request parameters. Never plaintext, ciphertext, keys or tokens. */
  readonly audit: readonly (keyof Input & string)[];
  /** Maps each condition key of the request to the input member that holds its value. */
  readonly conditions?: Readonly<Partial<Record<ConditionKey, keyof Input & string>>>;
  /** Returns the permissions that the caller needs in addition to the operation's main one. */
  alsoNeeds?(input: Input, call: KmsCall, kms: Kms): MaybePromise<readonly KeyTarget[]>;
  /** Validates the request on its own, before the key's usage and state are checked. */
  check?(input: Input): void;
}

/** An operation on the key that one input member names. `Usage` narrows the key that `run` receives to `usage`. */
export interface KeyRow<Input, Output, Usage extends KeyUsageType = KeyUsageType>
  extends Common<Input>,
    KeyRule {
  readonly kind: 'key';
  readonly key: keyof Input & string;
  readonly forms: KeyForms;
  /** The input member that names an algorithm, which the key must support. It defaults to SYMMETRIC_DEFAULT. */
  readonly algorithm?: keyof Input & string;
  run(
    input: Input,
    call: KmsCall,
    key: StoredKey & { readonly value: { readonly usage: Usage } },
    kms: Kms,
  ): MaybePromise<Output>;
}

/** An operation on the account and Region. */
export interface AccountRow<Input, Output> extends Common<Input> {
  readonly kind: 'account';
  /** Returns the ARN to authorise the call against. Default: `*`. */
  resource?(input: Input, call: KmsCall): string;
  /** The key that a request creates, for condition keys. */
  newKey?(input: Input, call: KmsCall): Subject['newKey'];
  run(input: Input, call: KmsCall, kms: Kms): MaybePromise<Output>;
}

/** An operation on the custom key store that CustomKeyStoreId names. */
interface StoreRow<Input, Output> extends Common<Input> {
  run(input: Input, call: KmsCall, store: StoredKeyStore, kms: Kms): MaybePromise<Output>;
  /** Runs instead of `run` if the store is an external key store. */
  runExternal(input: Input, call: KmsCall, store: StoredExternalStore, kms: Kms): MaybePromise<Output>;
}

/** A target of authorisation, with the sources of its condition key values. */
export interface KeyTarget extends Target {
  readonly subject?: Subject;
  /** Overrides the row's `conditions` for this target. */
  readonly members?: Common<never>['conditions'];
}

/** An operation that resolves its own targets. The first target has the row's `action`. */
export interface CustomRow<Input, Output, Found> extends Common<Input> {
  readonly kind: 'custom';
  find(input: Input, call: KmsCall, kms: Kms): MaybePromise<Found>;
  targets(found: Found, call: KmsCall): readonly KeyTarget[];
  run(input: Input, call: KmsCall, found: Found, kms: Kms): MaybePromise<Output>;
}

export type KmsRow =
  | KeyRow<Record<string, Json>, unknown>
  | AccountRow<Record<string, Json>, unknown>
  | CustomRow<Record<string, Json>, unknown, unknown>;

type Name = NameIn<typeof model>;
type In<N extends Name> = InputOf<typeof model, N>;
type Out<N extends Name> = OutputOf<typeof model, N>;
/** The action is `kms:<name>` unless the row has another. */
type Given<Row> = Omit<Row, 'kind' | 'action'> & Partial<Pick<KeyRule, 'action'>>;

function define<N extends Name>(
  kind: KmsRow['kind'],
  name: N,
  given: object,
): OperationRow<Kms> & { readonly name: N; readonly rule: KmsRow } {
  const rule = { kind, action: `kms:${name}`, ...given } as unknown as KmsRow;
  const { readOnly, audit } = rule;
  return { name, readOnly, accepts: 'all', audit, rule, bind: (kms) => kmsBehaviour(rule, kms) };
}

/** Defines an operation on a key. */
export const onKey = <N extends Name, Usage extends KeyUsageType = KeyUsageType>(
  name: N,
  row: Given<KeyRow<In<N>, Out<N>, NoInfer<Usage>>> & { readonly usage?: Usage },
) => define('key', name, row);
/** Defines an operation on the caller's account and Region. */
export const onAccount = <N extends Name>(name: N, row: Given<AccountRow<In<N>, Out<N>>>) =>
  define('account', name, row);
/** Defines an operation on a custom key store. The event gets the store's name and cluster id, as in CloudTrail. */
export const onStore = <N extends Name>(name: N, row: Given<StoreRow<In<N>, Out<N>>>) =>
  onAccount(name, {
    ...row,
    async run(input, call, kms) {
      const id = String((input as Fields).CustomKeyStoreId);
      const external = await kms.keyStores.getExternal(call, id);
      if (external !== undefined) {
        call.record.additionalEventData = { customKeyStoreName: external.value.name };
        return row.runExternal(input, call, external, kms);
      }
      const store = await kms.keyStores.require(call, id);
      const { name: customKeyStoreName, clusterId } = store.value;
      call.record.additionalEventData = { customKeyStoreName, clusterId };
      return row.run(input, call, store, kms);
    },
  });
/** Defines an operation that resolves its own targets. */
export const custom = <N extends Name, Found>(name: N, row: Given<CustomRow<In<N>, Out<N>, Found>>) =>
  define('custom', name, row);
