/**
 * Resolves the KeyId of a request to a key, and builds the permission check (target) for it. Errors never
 * reveal whether another account's key exists.
 */

import type { ServiceError } from '@lockholm/base/errors';
import type { AccountId } from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { Kms, KmsCall } from '../dependencies.ts';
import { aliasNotFound, keyDoesNotExist } from '../errors.ts';
import { arnOf } from '../model/key.ts';
import {
  type KeyForms,
  type KeyName,
  parseKeyName,
  type StoredKey,
  UNNAMED_KEY,
} from '../model/key-lookup.ts';
import { managedServiceOf } from '../model/managed-services.ts';
import type { ConditionSource, KeyTarget } from './condition-keys.ts';
import { managedKey } from './new-managed-key.ts';

export interface FoundKey {
  readonly name: KeyName;
  /** Undefined only for a key of another account, for which authorization then fails. */
  readonly key: StoredKey | undefined;
}

/**
 * Operations that AWS allows on another account's key (KMS developer guide, "Allowing users in other accounts
 * to use a KMS key"). For all other operations, another account's key is not even looked up.
 */
const acrossAccounts: ReadonlySet<string> = new Set([
  'Encrypt',
  'Decrypt',
  'ReEncrypt',
  'GenerateDataKey',
  'GenerateDataKeyWithoutPlaintext',
  'GenerateDataKeyPair',
  'GenerateDataKeyPairWithoutPlaintext',
  'GenerateMac',
  'VerifyMac',
  'Sign',
  'Verify',
  'GetPublicKey',
  'DeriveSharedSecret',
  'Encapsulate',
  'Decapsulate',
  'DescribeKey',
  'GetKeyRotationStatus',
  'CreateGrant',
  'ListGrants',
  'RetireGrant',
  'RevokeGrant',
]);

/** Returns whether the key belongs to an account other than the caller's. */
const isForeign = ({ accountRegion }: KeyName, call: KmsCall): boolean =>
  accountRegion.account !== call.account;
/** Returns whether `account` is not the caller's and the operation does not allow cross-account use. */
const isOutOfReach = (account: AccountId, call: KmsCall): boolean =>
  account !== call.account && !acrossAccounts.has(call.operation);

/** Creates the NotFoundException for an alias or a key, depending on how the request named it. */
export const keyNotFound = (name: KeyName): ServiceError =>
  name.kind === 'alias' ? aliasNotFound(name.arn) : keyDoesNotExist(name.arn);

/**
 * Resolves a KeyId. Fails with NotFoundException for a missing key of the caller's account. A missing key of
 * another account is left for the authorizer to refuse.
 */
export function findKey(text: string, forms: KeyForms, call: KmsCall, kms: Kms): MaybePromise<FoundKey> {
  const name = parseKeyName(text, call, forms);
  if (isOutOfReach(name.accountRegion.account, call)) return { name, key: undefined };
  const key = kms.keys.find(name);
  if (key instanceof Promise || key === undefined) return findLater(name, key, call, kms);
  return { name, key };
}

async function findLater(
  name: KeyName,
  pending: MaybePromise<StoredKey | undefined>,
  call: KmsCall,
  kms: Kms,
): Promise<FoundKey> {
  const foreign = isForeign(name, call);
  const key = (await pending) ?? (foreign ? undefined : await makeManagedKey(name, kms));
  // Do not reveal whether another account has the key: authorization refuses the call.
  if (key === undefined && !foreign) throw keyNotFound(name);
  return { name, key };
}

/**
 * Creates the AWS managed key behind `alias/aws/<service>`. As on AWS, that happens when a request first
 * names the alias, even if the request then fails.
 */
function makeManagedKey(name: KeyName, kms: Kms): MaybePromise<StoredKey | undefined> {
  const service = name.kind === 'alias' ? managedServiceOf(name.alias) : undefined;
  return service && managedKey(service, name.accountRegion, kms);
}

/**
 * Returns the target for a key. For another account's key, the refusal is the same whether or not it exists.
 */
export const keyTarget = (
  { name, key }: FoundKey,
  action: string,
  call: Pick<KmsCall, 'account'>,
): KeyTarget & { readonly subject: ConditionSource } => ({
  action,
  resource: key === undefined ? name.arn : arnOf(key.value),
  account: name.accountRegion.account,
  ...(key !== undefined && { policy: key.value.policy }),
  policyIsRequired: true,
  ...(name.accountRegion.account !== call.account && { unnamed: UNNAMED_KEY }),
  subject: { key: key?.value, alias: name.kind === 'alias' ? name.alias : undefined },
});

/** Returns the key, or throws NotFoundException. Call it only after authorization. */
export function requireFound({ name, key }: FoundKey): StoredKey {
  if (key === undefined) throw keyNotFound(name);
  return key;
}
