/**
 * Describes sets of callers, such as "all sessions of a role" or "every principal outside an account".
 * policy/bounds.ts uses them to determine what a policy allows in all possible requests, for example for the
 * custody report.
 *
 * Each set lists the condition keys that have the same value for all its callers. Those values MUST match the
 * ones that request-context.ts gives to real requests.
 */
import type { ConditionValues } from '@lockholm/base/aws/call';
import { type AccountId, accountInArn, rootArn } from '@lockholm/base/ids';
import { type CallerSet, type FixedKeys, OPEN } from '@lockholm/policy/bounds';
import { principalName } from '@lockholm/policy/principal';
import { anonymous } from './anonymous.ts';
import { entityArn, type OidcProvider, type Role, type User } from './directory/entity.ts';
import type { CallerPermissions, Permissions } from './permissions.ts';
import { principalOf, XKS_PRINCIPAL } from './principal-of.ts';

/**
 * The condition keys that are absent from every request, because this server has neither organizations nor
 * VPC endpoints.
 */
const NEVER_SET: ReadonlySet<string> = new Set([
  'aws:principalorgid',
  'aws:principalorgpaths',
  'aws:resourceorgid',
  'aws:sourcevpc',
  'aws:sourcevpce',
  'aws:vpcsourceip',
]);

/**
 * Returns a lookup of condition keys. Listed keys have the given values, and all other keys may have any
 * value (`OPEN`).
 */
const fixed =
  (values: Readonly<Record<string, ConditionValues>>): FixedKeys =>
  (key) =>
    Object.hasOwn(values, key) || NEVER_SET.has(key) ? values[key] : OPEN;

const ofAccount = (account: AccountId) => ({
  'aws:principalaccount': [account],
  'kms:calleraccount': [account],
  'aws:principalisawsservice': ['false'],
});

/** A `mayBeNamed` for sets that a policy can name only by the names in their `principal`. */
const noOtherName = (): boolean => false;

export const anonymousCallers: CallerSet = {
  principal: principalOf(anonymous),
  mayBeNamed: noOtherName,
  keys: fixed({
    'aws:principalaccount': [anonymous.account],
    'kms:calleraccount': [anonymous.account],
    'aws:principaltype': ['Anonymous'],
    'aws:userid': [anonymous.principalId],
    'aws:principalarn': undefined,
    'aws:principalisawsservice': undefined,
    'aws:username': undefined,
  }),
};

/** The bearers of any identity token from an OpenID Connect provider. */
export const tokenBearers = (provider: OidcProvider): CallerSet => ({
  principal: {
    ...anonymousCallers.principal,
    names: [principalName('Federated', entityArn('oidc-provider', provider))],
  },
  mayBeNamed: noOtherName,
  keys: fixed({ 'aws:principalaccount': undefined, 'aws:principalarn': undefined }),
});

/** The holders of any credential of an external key store (XKS) proxy. */
export const proxyCallers = (arn: string): CallerSet => ({
  principal: { ...anonymousCallers.principal, names: [principalName('Service', XKS_PRINCIPAL)] },
  mayBeNamed: noOtherName,
  keys: fixed({
    'aws:sourcearn': [arn],
    'aws:sourceaccount': [accountInArn(arn)],
    'aws:principalarn': [arn],
    'aws:principalaccount': undefined,
    'kms:calleraccount': undefined,
    'kms:viaservice': undefined,
  }),
});

export const rootCallers = (account: AccountId): CallerSet => ({
  principal: principalOf({ type: 'Root', account, arn: rootArn(account), principalId: account }),
  mayBeNamed: noOtherName,
  keys: fixed({
    ...ofAccount(account),
    'aws:principalarn': [rootArn(account)],
    'aws:principaltype': ['Account'],
  }),
});

/**
 * Every present and future principal of an account. `isMember` recognises the unique ids of its users and
 * roles.
 */
export const accountCallers = (account: AccountId, isMember: (id: string) => boolean): CallerSet => ({
  // Like a root user, the account is limited by no identity policy, because it can write its own.
  principal: { account, isRoot: true, names: [], source: [] },
  mayBeNamed(name) {
    const [kind, id = ''] = name.split(':', 2);
    return kind === 'AWS' && (id === account || isMember(id));
  },
  keys: fixed(ofAccount(account)),
  arnPrefixes: [`arn:aws:iam::${account}:`, `arn:aws:sts::${account}:federated-user/`],
});

/** Every principal outside the account `own`. `other` is the id of some other account. */
export const callersOutside = (
  own: AccountId,
  other: AccountId,
  isMember: (id: string) => boolean,
): CallerSet => ({
  principal: { account: other, isRoot: true, names: [], source: [] },
  mayBeNamed: (name) => name.startsWith('AWS:') && !accountCallers(own, isMember).mayBeNamed(name),
  keys: fixed({ 'aws:principalisawsservice': ['false'] }),
  // For a condition that names only the account `own`, any outside account gives the same result, so `other`
  // stands for them all.
  typicalValue({ operator, key, values }) {
    const isOwn = (value: string) =>
      value === own || (value.startsWith(`arn:aws:iam::${own}:`) && !value.includes('$'));
    if (!/^(?:String|Arn)(?:Not)?(?:Equals|Like)$/.test(operator) || !values.every(isOwn)) return undefined;
    if (/^(?:aws:principal|kms:caller)account$/i.test(key)) return other;
    return /^aws:principalarn$/i.test(key) ? rootArn(other) : undefined;
  },
});

export const userOrRoleArn = (entity: User | Role): string =>
  entityArn('trust' in entity ? 'role' : 'user', entity);

/**
 * A user, or all sessions of a role. `aws:PrincipalTag` and `aws:SourceIdentity` MUST stay open, because
 * whoever assumes the role, or issues the token for it, can choose them.
 */
export function entityCallers(entity: User | Role): CallerSet {
  const { account, id, name } = entity;
  const arn = userOrRoleArn(entity);
  const names = [principalName('AWS', arn), principalName('AWS', id)];
  const keys = { ...ofAccount(account), 'aws:principalarn': [arn] };
  // Only roles have a trust policy, so this is a user.
  if (!('trust' in entity))
    return {
      principal: { account, isRoot: false, names, source: [] },
      mayBeNamed: noOtherName,
      keys: fixed({ ...keys, 'aws:principaltype': ['User'], 'aws:userid': [id], 'aws:username': [name] }),
    };
  const sessions = [`AWS:${id}:`, `AWS:${account}:assumed-role/${name}/`];
  return {
    principal: { account, isRoot: false, names: [], source: names },
    mayBeNamed: (given) => sessions.some((prefix) => given.startsWith(prefix)),
    keys: fixed({ ...keys, 'aws:principaltype': ['AssumedRole'], 'aws:username': undefined }),
  };
}

/**
 * The federated users that a user creates. They have at most its policies, under any name that it chooses.
 */
export const federatedCallers = ({ account, id }: User): CallerSet => ({
  principal: { account, isRoot: false, names: [], source: [principalName('AWS', id)] },
  mayBeNamed: (name) => isFederatedName(name) && name.startsWith(`AWS:${account}:`),
  keys: fixed({ ...ofAccount(account), 'aws:principaltype': ['FederatedUser'], 'aws:username': undefined }),
  arnPrefixes: [`arn:aws:sts::${account}:federated-user/`],
});

/** Whether a result of `principalName` could name a federated user, by its ARN or its id, `ACCOUNT:NAME`. */
export const isFederatedName = (name: string): boolean =>
  /^AWS:[0-9]{12}:(?:federated-user\/|(?!root$)[^/]*$)/.test(name);

/** Loads the identity policies and the permissions boundary of a user or role, as the authorizer does. */
export const permissionsOf = async (
  entity: User | Role,
  permissions: CallerPermissions,
): Promise<Permissions> =>
  permissions.get({
    type: 'IAMUser',
    account: entity.account,
    arn: userOrRoleArn(entity),
    principalId: entity.id,
  });
