/**
 * Examines the KMS keys that AWS resources refer to but that ListKeys did not return: deleted keys, and keys
 * of other accounts.
 *
 * The custody report on AWS needs these keys to evaluate the resources. A `Scope` makes its calls in one
 * account and Region, and `home` is the scope of the account's default Region.
 */
import { type AwsKey, examineForeignKey, examineKey, isAliasOfAws, qualifyKey } from './keys.ts';
import type { FoundResource, NamedResource } from './kind.ts';
import type { Scope } from './scope.ts';

/**
 * Matches the ARN of a key or alias. The pattern is strict, because the ARN comes from a response, and its
 * Region becomes part of a host name.
 */
const KEY_ARN = /^arn:[a-z-]+:kms:([a-z]+(?:-[a-z]+){1,3}-\d):(\d{12}):(key|alias)\/./;

/** Returns the ARNs of the keys and aliases that the resources name. */
export const keysNamedBy = (resources: readonly FoundResource[]): Set<string> =>
  new Set(
    resources.flatMap((resource) =>
      resource.settings.flatMap((each) => (typeof each === 'string' ? [] : qualifyKey(each.key, resource))),
    ),
  );

/** Describes each key that the resources refer to and that is not in `listed`. Each key is examined once. */
export async function examineNamedKeys(
  home: Scope,
  resources: readonly FoundResource[],
  listed: readonly AwsKey[],
): Promise<readonly AwsKey[]> {
  const arns = keysNamedBy(resources);
  for (const { arn } of listed) arns.delete(arn);
  return (await Promise.all([...arns].map((arn) => examineNamedKey(home, arn)))).flat();
}

async function examineNamedKey(home: Scope, arn: string): Promise<readonly AwsKey[]> {
  const [, region, account = '', type] = KEY_ARN.exec(arn) ?? [];
  if (region === undefined || !home.examines(region) || isAliasOfAws(arn)) return [];
  const scope = home.about(arn, region);
  // Only the key's own account can find out that the key is deleted, or list its aliases.
  const owner = scope.inAccount(account);
  if (owner === undefined) return [await examineForeignKey(scope, arn, account)];
  return type === 'key' ? [await examineKey(owner, arn, [])] : [];
}

/**
 * Whether a snapshot is under a key that AWS manages. EC2 and RDS refuse to share such a snapshot, so its
 * sharing attributes need not be read. Source: "Share an Amazon EBS snapshot" and "Sharing encrypted
 * snapshots" in their guides.
 */
export async function isUnderKeyOfAws(
  key: string | undefined,
  { arn, scope }: NamedResource,
): Promise<boolean> {
  if (key === undefined) return false;
  const KeyId = qualifyKey(key, { arn, account: scope.account.id, region: scope.region });
  if (!KeyId.startsWith(scope.arn('kms', 'key/'))) return isAliasOfAws(KeyId);
  return (await scope.tryCall('kms:DescribeKey', { KeyId })).output?.KeyMetadata?.KeyManager === 'AWS';
}
