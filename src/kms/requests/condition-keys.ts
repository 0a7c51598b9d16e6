/**
 * Computes the values of KMS condition keys (KMS developer guide, "Condition keys for AWS KMS"). Each
 * operation's declaration (operation-declaration.ts) maps condition keys to members of the input.
 */

import type { Call, ConditionValues, Target } from '@lockholm/base/aws/call';
import type { EncryptionContext } from '@lockholm/base/aws/encryption-context';
import type { GrantConstraints, RecipientInfo } from '@lockholm/base/aws/shapes/kms';
import { DAY_MS } from '@lockholm/base/clock';
import type { Json } from '@lockholm/base/text/json';
import { tagCondition, tagKeys, tagValues } from '@lockholm/platform/auth/tag-conditions';
import { type FixedKeys, OPEN } from '@lockholm/policy/bounds';
import { isMeasurement } from '../attestation/recipients.ts';
import type { Kms } from '../dependencies.ts';
import { WINDOW_DAYS } from '../lifecycle/deletion.ts';
import { isReplica } from '../lifecycle/related-keys.ts';
import { DEFAULT_ROTATION_DAYS } from '../lifecycle/rotation.ts';
import { arnOf, type KeyFacts, type KeyRecord, type Tag } from '../model/key.ts';

type Input = Readonly<Record<string, Json>>;

/**
 * The condition keys whose values come from the request (KMS developer guide, "Condition keys"). The
 * condition keys that describe the KMS key are not listed, because they apply to all operations.
 */
type ConditionKey = `kms:${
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
  | 'PolicyName'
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

/** Maps condition keys to the input members that hold their values. */
export type ConditionMembers<Member extends string = string> = Readonly<
  Partial<Record<ConditionKey, Member>>
>;

/** A target of authorization, with the sources of its condition key values. */
export interface KeyTarget extends Target {
  readonly subject?: ConditionSource;
  /** Overrides the declaration's `conditions` for this target. */
  readonly members?: ConditionMembers;
}

const CONTEXT = 'kms:encryptioncontext:';
const MAKES_DATA_KEY = /^GenerateDataKey/;
const DISABLES_KEY = /^(?:DisableKey|ScheduleKeyDeletion)$/;

/** Converts an input value, or a list of them, to condition values. */
const one = (value: Json | undefined): ConditionValues =>
  value === undefined || value === null ? undefined : [value].flat().map(String);
/** A default value for which the `Null` operator still reports that the condition key is absent. */
const omitted = (value: string): ConditionValues => Object.assign([value], { isOmitted: true } as const);

type KeyTraits = Pick<KeyFacts, 'multiRegion' | 'region' | 'regions'> & {
  readonly origin: string;
  readonly keySpec: string;
  readonly usage: string;
  readonly tags: readonly Tag[];
};

const ofKey: Readonly<Record<string, (key: KeyTraits) => ConditionValues>> = {
  'kms:keyspec': ({ keySpec }) => [keySpec],
  'kms:customermasterkeyspec': ({ keySpec }) => [keySpec],
  'kms:customermasterkeyusage': ({ usage }) => [usage],
  'kms:keyusage': ({ usage }) => [usage],
  'kms:keyorigin': ({ origin }) => [origin],
  'kms:multiregion': ({ multiRegion }) => [String(multiRegion)],
  'kms:multiregionkeytype': (key) => (key.multiRegion ? [isReplica(key) ? 'REPLICA' : 'PRIMARY'] : undefined),
};
const keyValues = new Map(Object.entries(ofKey));

/**
 * Returns the condition values that are the same in every request for this KMS key. `kms:MultiRegionKeyType`
 * is not among them, because a call on a related key can change which one is primary.
 */
export const fixedKeyValues =
  (key: KeyTraits & Pick<KeyRecord, 'account'>): FixedKeys =>
  (asked) => {
    if (asked === 'aws:resourceaccount') return [key.account];
    if (asked.startsWith('aws:resourcetag/'))
      return tagCondition(asked, { resource: key.tags, added: undefined, removed: undefined });
    return keyValues.has(asked) && asked !== 'kms:multiregionkeytype' ? keyValues.get(asked)?.(key) : OPEN;
  };

/**
 * Conditions test these values if the request omits the member (KMS developer guide, "Conditions for API
 * operation requests"). The guide's examples show that `Null` still detects two of these omissions.
 */
const defaults: ReadonlyMap<string, ConditionValues> = new Map([
  ['kms:bypasspolicylockoutsafetycheck', omitted('false')],
  ['kms:encryptionalgorithm', one('SYMMETRIC_DEFAULT')],
  ['kms:expirationmodel', omitted('KEY_MATERIAL_EXPIRES')],
  ['kms:messagetype', one('RAW')],
  ['kms:policyname', one('default')],
  ['kms:rotationperiodindays', one(DEFAULT_ROTATION_DAYS)],
  ['kms:schedulekeydeletionpendingwindowindays', one(WINDOW_DAYS.max)],
]);

export interface ConditionSource {
  readonly key?: KeyRecord | undefined;
  /** The properties of the key that the request would create. */
  readonly newKey?: KeyTraits | undefined;
  /** The alias by which the request names the key. */
  readonly alias?: string | undefined;
  /** Whether source and destination are the same key. For ReEncrypt only. */
  readonly staysUnderKey?: boolean;
  /** The constraints of the grant. For RetireGrant only. */
  readonly constraints?: GrantConstraints | undefined;
}

type ConditionCall = Pick<Call, 'account' | 'operation' | 'time'>;

/**
 * Returns the look-up function for lower-case condition keys. The `ConditionSource` is empty for operations
 * without a KMS key.
 */
export function conditionValues(
  conditions: ConditionMembers = {},
  input: Input,
  source: ConditionSource,
  call: ConditionCall,
  kms: Kms,
): NonNullable<Target['conditions']> {
  // A policy can test thousands of condition keys, so these are computed once.
  let members: ReadonlyMap<string, string> | undefined;
  let context: EncryptionContext | undefined;
  return (asked) => {
    // Few policies test a condition key, so this work is deferred until one does.
    members ??= new Map(Object.entries(conditions).map(([name, member]) => [name.toLowerCase(), member]));
    const member = members.get(asked);
    if (member !== undefined) return memberValues(member, input) ?? defaults.get(asked);
    if (asked.startsWith('kms:encryptioncontext')) {
      context ??= encryptionContext(input, members, constraintsOf(input, source));
      return contextValues(asked, context);
    }
    if (isMeasurement(asked) && input.Recipient !== undefined)
      return kms.recipients.measurement(input.Recipient as RecipientInfo, asked, call);
    if (asked.startsWith('aws:')) return tagConditionValues(asked, input, source);
    return requestValues(asked, input, source, call) ?? kmsKeyValues(asked, source, call, kms);
  };
}

/** Returns the values of an input member, or undefined if the request omits the member. */
function memberValues(member: string, input: Input): ConditionValues {
  const value = input[member];
  // Policies give this time in seconds, whereas decoded inputs have milliseconds.
  if (member === 'ValidTo' && typeof value === 'number') return one(Math.floor(value / 1000));
  return one(value);
}

/** Returns the values of `kms:EncryptionContextKeys` or `kms:EncryptionContext:<name>`. */
function contextValues(asked: string, context: EncryptionContext): ConditionValues {
  if (asked === 'kms:encryptioncontextkeys') return tagKeys(context);
  return asked.startsWith(CONTEXT) ? tagValues(context, asked.slice(CONTEXT.length)) : undefined;
}

/** Returns the values of the global condition keys that test the tags of the KMS key or of the request. */
function tagConditionValues(asked: string, input: Input, { key, newKey }: ConditionSource): ConditionValues {
  return tagCondition(asked, {
    resource: (key ?? newKey)?.tags,
    added: input.Tags as readonly Tag[] | undefined,
    removed: input.TagKeys as readonly string[] | undefined,
  });
}

/** Returns the values of a condition key that describes the request, but is not mapped to an input member. */
function requestValues(
  asked: string,
  input: Input,
  source: ConditionSource,
  call: ConditionCall,
): ConditionValues {
  switch (asked) {
    case 'kms:grantconstrainttype':
      return constraintTypes(constraintsOf(input, source));
    case 'kms:grantconstraintsourcearn':
      return one(constraintsOf(input, source).SourceArn);
    case 'kms:encryptionalgorithm':
      return MAKES_DATA_KEY.test(call.operation) ? defaults.get(asked) : undefined;
    case 'kms:requestalias':
      return one(source.alias);
    case 'kms:reencryptonsamekey':
      return one(source.staysUnderKey);
    default:
      return undefined;
  }
}

/** Returns the values of a condition key that describes the KMS key that the request uses or would create. */
function kmsKeyValues(
  asked: string,
  { key, newKey }: ConditionSource,
  call: ConditionCall,
  kms: Kms,
): ConditionValues | Promise<ConditionValues> {
  if (key === undefined) return newKey && keyValues.get(asked)?.(newKey);
  if (asked === 'kms:trailingdayswithoutkeyusage')
    return DISABLES_KEY.test(call.operation) ? idleDays(key, call.time, kms) : undefined;
  if (asked === 'kms:resourcealiases') return aliasesOf(key, kms);
  return keyValues.get(asked)?.(key);
}

/** Returns the constraints of the grant that the request retires or creates. */
const constraintsOf = (input: Input, { constraints }: ConditionSource): GrantConstraints =>
  constraints ?? ((input.Constraints ?? {}) as GrantConstraints);

/**
 * Returns the encryption context for the condition keys `kms:EncryptionContext:<name>` and
 * `kms:EncryptionContextKeys`. For CreateGrant and RetireGrant, it comes from the grant's constraints.
 */
function encryptionContext(
  input: Input,
  members: ReadonlyMap<string, string>,
  { EncryptionContextEquals, EncryptionContextSubset }: GrantConstraints,
): EncryptionContext {
  const member = members.get('kms:encryptioncontext');
  return member === undefined
    ? { ...EncryptionContextSubset, ...EncryptionContextEquals }
    : ((input[member] ?? {}) as EncryptionContext);
}

/**
 * Returns the values of `kms:GrantConstraintType`. An empty subset is omitted, because it matches every
 * context.
 */
function constraintTypes(constraints: GrantConstraints): ConditionValues {
  const { EncryptionContextEquals, EncryptionContextSubset } = constraints;
  const types = [
    ...(EncryptionContextEquals === undefined ? [] : ['EncryptionContextEquals']),
    ...(tagKeys(EncryptionContextSubset) === undefined ? [] : ['EncryptionContextSubset']),
  ];
  return types.length === 0 ? undefined : types;
}

/**
 * Returns the full days since the last use, the creation or the start of tracking, whichever is latest. The
 * start of tracking counts, because the key may have been used unrecorded until then.
 */
async function idleDays(key: KeyRecord, now: number, { lastUsage }: Kms): Promise<ConditionValues> {
  const { last, trackingStart } = await lastUsage(arnOf(key));
  const since = Math.max(key.created, last?.time ?? 0, trackingStart);
  return one(Math.max(0, Math.floor((now - since) / DAY_MS)));
}

async function aliasesOf(key: KeyRecord, kms: Kms): Promise<ConditionValues> {
  const aliases = await kms.aliases.allOfKey(key, key.id);
  return aliases.map(({ value }) => value.name);
}
