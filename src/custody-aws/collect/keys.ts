/**
 * Describes the KMS keys in one Region of an AWS account, for the custody report: where their material is,
 * whether they are about to become unusable, and which external principals can use them.
 *
 * Calls go through a `Scope`, which records anything that could not be examined as a "gap".
 */

import type { KeyState, OriginType } from '@lockholm/base/aws/shapes/kms';
import { actionsOn } from './actions.ts';
import type { CallResult } from './calls.ts';
import { meansDeleted } from './deletions.ts';
import { policyOpenings } from './external-principals.ts';
import { type Opening, permitting, toAccounts } from './openings.ts';
import { ALLOW_ALL, equalTo, oneOf, type Rule } from './permissions.ts';
import { PROBE } from './recording.ts';
import type { Scope } from './scope.ts';

/** The kinds of protection, from the worst to the best. */
export const protections = [
  'none',
  'aws-owned',
  'aws-managed',
  'imported',
  'kms',
  'cloudhsm',
  'unknown',
  'external',
] as const;
export type Protection = (typeof protections)[number];

/**
 * The external access to a key or resource. Each opening is one means of access. If `isComplete` is false,
 * there may be more.
 */
export interface Access {
  readonly openings: readonly Opening[];
  readonly isComplete: boolean;
}

/** The reason that data under a key is or will be unreadable. */
export interface KeyRisk {
  /** A phrase that follows the key's name. */
  readonly what: string;
  /** The day of the deletion or expiry. */
  readonly on: string | undefined;
  /** Set if the key works until that day. */
  readonly isUsable?: true;
}

export interface AwsKey {
  readonly arn: string;
  readonly account: string;
  readonly region: string;
  readonly aliases: readonly string[];
  readonly protection: Protection;
  readonly created: string | undefined;
  /** A description of the custom key store, for display. */
  readonly store: string | undefined;
  readonly risk: KeyRisk | undefined;
  /** The ARNs of the other keys with the same key material. */
  readonly replicas: readonly string[];
  /** Undefined if the key is deleted, or belongs to an account outside the report. */
  readonly access: Access | undefined;
  readonly isDeleted?: true;
}

type Metadata = NonNullable<CallResult<'kms:DescribeKey'>['KeyMetadata']>;
type Grant = NonNullable<CallResult<'kms:ListGrants'>['Grants']>[number];
type KeyStore = NonNullable<CallResult<'kms:DescribeCustomKeyStores'>['CustomKeyStores']>[number];

/** The protection of a customer managed key, by its origin. */
const origins = new Map<string | undefined, Protection>(
  Object.entries({
    AWS_KMS: 'kms',
    EXTERNAL: 'imported',
    AWS_CLOUDHSM: 'cloudhsm',
    EXTERNAL_KEY_STORE: 'external',
  } satisfies Record<OriginType, Protection>),
);

/** For each key state, a phrase that says why the key is unusable, or undefined if the key works. */
const risks = new Map<string | undefined, string | undefined>(
  Object.entries({
    Enabled: undefined,
    Creating: undefined,
    Updating: undefined,
    Disabled: 'is disabled',
    PendingDeletion: 'will be deleted',
    PendingReplicaDeletion: 'will be deleted',
    PendingImport: 'has no key material',
    Unavailable: 'is in a key store that is disconnected',
  } satisfies Record<KeyState, string | undefined>),
);

/**
 * Whether an ARN names the alias of an AWS managed key, such as `alias/aws/ebs`. AWS creates the key on first
 * use.
 */
export const isAliasOfAws = (arn: string): boolean => /^arn:(?:[^:]*:){4}alias\/aws\//.test(arn);

/**
 * Returns the ARN of a key or alias. An ID or alias name is resolved in the resource's own account and
 * Region.
 */
export function qualifyKey(name: string, resource: { arn: string; account: string; region: string }): string {
  if (name.startsWith('arn:')) return name;
  const { arn, account, region } = resource;
  return `arn:${arn.split(':')[1]}:kms:${region}:${account}:${name.startsWith('alias/') ? name : `key/${name}`}`;
}

export const keyIdOf = (arn: string): string => arn.slice(arn.lastIndexOf('/') + 1);

export const isMultiRegion = (arn: string): boolean => keyIdOf(arn).startsWith('mrk-');

/**
 * Describes all keys of a Region. It never passes an alias to DescribeKey, because that would create the AWS
 * managed key behind an unused alias.
 */
export async function examineKeys(scope: Scope): Promise<readonly AwsKey[]> {
  const { Keys = [] } = (await scope.call(PROBE.call, PROBE.input)) ?? {};
  if (Keys.length === 0) return [];
  const { Aliases = [] } = (await scope.call('kms:ListAliases', { Limit: 100 })) ?? {};
  const aliases = Map.groupBy(Aliases, ({ TargetKeyId }) => TargetKeyId);
  const arns = Keys.flatMap(({ KeyArn = '' }) => (/^arn:(?:[^:]*:){4}key\//.test(KeyArn) ? KeyArn : []));
  if (arns.length < Keys.length) scope.addGap('keys', 'KMS listed a key without its ARN');
  const names = (arn: string) =>
    (aliases.get(keyIdOf(arn)) ?? []).flatMap(({ AliasName }) => AliasName ?? []);
  return Promise.all(arns.map((arn) => examineKey(scope.about(arn), arn, names(arn))));
}

/** Describes a key of the scope's account. If KMS does not find the key, it is reported as deleted. */
export async function examineKey(scope: Scope, arn: string, aliases: readonly string[]): Promise<AwsKey> {
  const place = { arn, account: scope.account.id, region: scope.region, aliases };
  const { error = '' } = await scope.tryCall('kms:DescribeKey', { KeyId: arn });
  if (meansDeleted({ service: 'kms', error })) return deletedKey(place);
  const { KeyMetadata: key = {} } = (await scope.call('kms:DescribeKey', { KeyId: arn })) ?? {};
  const protection = readProtection(scope, key);
  const { PrimaryKey = {}, ReplicaKeys = [] } = key.MultiRegionConfiguration ?? {};
  return {
    ...place,
    protection,
    created: key.CreationDate,
    store: key.CustomKeyStoreId && (await describeStore(scope, key.CustomKeyStoreId)),
    risk: await findRisk(scope, arn, key),
    replicas: [PrimaryKey, ...ReplicaKeys].flatMap(({ Arn = arn }) => (Arn === arn ? [] : Arn)),
    access: await examineAccess(scope.about(arn), arn),
  };
}

/** Returns the description of a key that does not exist any more. */
export function deletedKey({
  arn,
  account,
  region,
  aliases,
}: Pick<AwsKey, 'arn' | 'account' | 'region' | 'aliases'>): AwsKey {
  const unless = isMultiRegion(arn) ? ', unless a Region that was not examined has a replica' : '';
  const risk = { what: `does not exist any more, so the data under it is lost${unless}`, on: undefined };
  return { arn, account, region, aliases, ...undescribed, risk, isDeleted: true };
}

/** Returns the ARNs by which a resource can name a key: its own, and those of its aliases. */
export const namesOfKey = ({ arn, aliases }: AwsKey): readonly string[] => [
  arn,
  ...aliases.map((alias) => arn.slice(0, arn.indexOf(':key/') + 1) + alias),
];

/** The fields of a key about which nothing is known. */
const undescribed = {
  protection: 'unknown',
  created: undefined,
  store: undefined,
  risk: undefined,
  replicas: [],
  access: undefined,
} as const;

/**
 * Describes a key of an account outside the report. The key policy may allow DescribeKey, but KMS never shows
 * the policy itself, or earlier key material, to another account. An error does not prove that the key is
 * deleted.
 */
export async function examineForeignKey(scope: Scope, arn: string, account: string): Promise<AwsKey> {
  const { output: { KeyMetadata: key = {} } = {}, error } = await scope.tryCall('kms:DescribeKey', {
    KeyId: arn,
  });
  if (error)
    scope.addGap(
      'keys',
      `kms:DescribeKey failed with ${error} for a key of another account: ask its owner to allow that, or add the account with --role`,
    );
  const described = { protection: readProtection(scope, key), created: key.CreationDate, risk: riskOf(key) };
  return { ...undescribed, ...described, arn, account, region: scope.region, aliases: [] };
}

function readProtection(scope: Scope, key: Metadata): Protection {
  const protection = protectionOf(key);
  if (scope.isComplete && (protection === 'unknown' || !risks.has(key.KeyState)))
    scope.addGap('keys', "A key's origin, manager or state is missing or new");
  return protection;
}

function protectionOf({ KeyManager, Origin }: Metadata): Protection {
  if (KeyManager === 'AWS') return 'aws-managed';
  return (KeyManager === 'CUSTOMER' && origins.get(Origin)) || 'unknown';
}

async function describeStore(scope: Scope, id: string): Promise<string> {
  const { CustomKeyStores = [] } = (await scope.call('kms:DescribeCustomKeyStores', {})) ?? {};
  const store: KeyStore = CustomKeyStores.find(({ CustomKeyStoreId }) => CustomKeyStoreId === id) ?? {};
  const isInVpc = store.XksProxyConfiguration?.Connectivity === 'VPC_ENDPOINT_SERVICE';
  const parts = [
    store.CustomKeyStoreName ?? id,
    store.ConnectionState?.toLowerCase(),
    isInVpc && 'reached through a VPC',
  ];
  return parts.filter(Boolean).join(', ');
}

async function findRisk(scope: Scope, arn: string, key: Metadata): Promise<KeyRisk | undefined> {
  // A key is unusable once any of its materials expires, and DescribeKey shows only the current one.
  const hasSeveral = key.Origin === 'EXTERNAL' && key.KeySpec === 'SYMMETRIC_DEFAULT';
  if (!hasSeveral || risks.get(key.KeyState)) return riskOf(key);
  const materials = await scope.call('kms:ListKeyRotations', {
    KeyId: arn,
    IncludeKeyMaterial: 'ALL_KEY_MATERIAL',
  });
  return riskOf(key, materials?.Rotations);
}

function riskOf(key: Metadata, materials: readonly { ValidTo?: string }[] = []): KeyRisk | undefined {
  const risk = risks.get(key.KeyState);
  if (risk) return { what: risk, on: key.DeletionDate?.slice(0, 10) };
  const [first] = [key, ...materials].flatMap(({ ValidTo }) => ValidTo ?? []).sort();
  return first === undefined ? undefined : { what: 'expires', on: first.slice(0, 10), isUsable: true };
}

async function examineAccess(scope: Scope, arn: string): Promise<Access> {
  const { Policy } = (await scope.call('kms:GetKeyPolicy', { KeyId: arn, PolicyName: 'default' })) ?? {};
  scope.require(Policy, "A key's policy");
  const { Grants = [] } = (await scope.call('kms:ListGrants', { KeyId: arn, Limit: 100 })) ?? {};
  const openings = [
    ...policyOpenings(scope, Policy, { arn, ...actionsOn.key }),
    ...grantOpenings(scope, Grants),
  ];
  return { openings, isComplete: scope.isComplete };
}

/** Returns one opening for each other account that has grants. */
function grantOpenings(scope: Scope, grants: readonly Grant[]): readonly Opening[] {
  // A grant to a service can hide its real grantee, so also count the issuing account and the source account.
  const found = grants.flatMap((grant) =>
    toAccounts(
      scope,
      [grant.GranteePrincipal, grant.IssuingAccount, grant.Constraints?.SourceArn],
      'a grant',
    ).map((opening) => ({ opening, grant })),
  );
  return [...Map.groupBy(found, ({ opening }) => opening.to).values()].flatMap((ofAccount) =>
    ofAccount
      .slice(0, 1)
      .map(({ opening }) => opening)
      .map(permitting(() => ofAccount.map(({ grant }) => ruleOfGrant(grant)))),
  );
}

function ruleOfGrant({ Operations, Constraints = {}, ...grant }: Grant): Rule {
  const { SourceArn, EncryptionContextSubset: subset = {}, EncryptionContextEquals: exact } = Constraints;
  const pairs = [...Object.entries(subset), ...Object.entries(exact ?? {})];
  return {
    ...ALLOW_ALL,
    principal: oneOf(grant.GranteePrincipal ?? grant.GranteeServicePrincipal ?? '*'),
    ...(Operations && { action: oneOf(...Operations.map((each) => `kms:${each}`)) }),
    conditions: [
      ...pairs.map(([key, value]) => equalTo(`kms:EncryptionContext:${key}`, value)),
      ...(exact ? [equalTo('kms:EncryptionContextKeys', JSON.stringify(Object.keys(exact).sort()))] : []),
      ...(SourceArn ? [equalTo('aws:SourceArn', SourceArn)] : []),
    ],
    created: grant.CreationDate,
    isUnrecorded: Operations === undefined,
  };
}
