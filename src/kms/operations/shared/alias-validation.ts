/**
 * Validates alias names and limits, and lists the permissions that alias operations need (KMS API reference,
 * "CreateAlias"; service quota "Aliases per KMS key").
 */
import { type AliasName, aliasArn, parseAliasName } from '@lockholm/base/ids';
import type { Kms, KmsCall } from '../../dependencies.ts';
import { aliasNotFound, limitExceeded, reservedAlias, validationError } from '../../errors.ts';
import type { StoredAlias } from '../../model/aliases.ts';
import { arnOf, type KeyRecord } from '../../model/key.ts';
import type { KeyTarget } from '../../requests/condition-keys.ts';

const MAX_ALIASES_PER_KEY = 50;
/**
 * Stores, for each call, the alias whose key was authorized. The operation must use that copy, because on a
 * second read the alias could point to a key that the caller has no permission for.
 */
const authorizedAliases = new WeakMap<KmsCall, StoredAlias | undefined>();

/** Parses the name of a new alias. Throws if it is malformed or reserved for AWS managed keys. */
export function newAliasName(text: string): AliasName {
  requirePrefix(text);
  if (isReserved(text)) throw reservedAlias();
  const name = parseAliasName(text);
  if (name === undefined) throw validationError(`${text} contains invalid characters for an alias`);
  return name;
}

/**
 * Returns the alias that `aliasedKeyTargets` read. Throws if it does not exist or is reserved for AWS managed
 * keys.
 */
export function requireCustomerAlias(text: string, call: KmsCall): StoredAlias {
  requirePrefix(text);
  const name = parseAliasName(text);
  // As no alias can have a malformed name, report it as not found.
  if (name === undefined) throw aliasNotFound(text);
  const arn = aliasArn(call, name);
  call.record.resources.push(arn);
  if (isReserved(name)) throw reservedAlias();
  const alias = authorizedAliases.get(call);
  if (alias === undefined) throw aliasNotFound(arn);
  return alias;
}

/**
 * Returns the permission check (target) for the alias itself, which is authorized in addition to its key (KMS
 * developer guide, "Controlling access to aliases"). An alias has no policy of its own.
 */
export const aliasTarget = (action: string, name: string, { account, region }: KmsCall): KeyTarget => ({
  action,
  resource: `arn:aws:kms:${region}:${account}:${name}`,
  account,
});

/**
 * Returns the target for the key that an alias currently points to. Moving or deleting the alias affects that
 * key's users, so it needs permission on the key too.
 */
export async function aliasedKeyTargets(
  action: string,
  text: string,
  call: KmsCall,
  kms: Kms,
): Promise<readonly KeyTarget[]> {
  const name = isReserved(text) ? undefined : parseAliasName(text);
  const alias = name && (await kms.aliases.find(call, name));
  authorizedAliases.set(call, alias);
  const key = alias && (await kms.keys.get(call, alias.value.target));
  if (key === undefined) return [];
  const { value } = key;
  const resource = arnOf(value);
  const { account, policy } = value;
  return [{ action, resource, account, policy, policyIsRequired: true, subject: { key: value } }];
}

function requirePrefix(text: string): void {
  if (!text.startsWith('alias/'))
    throw validationError(
      'Alias must start with the prefix "alias/". Please see ' +
        'https://docs.aws.amazon.com/kms/latest/developerguide/kms-alias.html',
    );
}

const isReserved = (text: string): boolean => text.startsWith('alias/aws/');

/** Rejects with LimitExceededException if the key cannot have another alias. */
export async function requireAliasQuota(key: KeyRecord, kms: Kms): Promise<void> {
  const present = await kms.aliases.listOfKey(key, key.id, undefined, MAX_ALIASES_PER_KEY);
  if (present.length >= MAX_ALIASES_PER_KEY)
    throw limitExceeded(`The key ${arnOf(key)} has ${MAX_ALIASES_PER_KEY} aliases, which is the limit.`);
}
