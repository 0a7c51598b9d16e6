/**
 * The IAM operations on the account as a whole: its alias, summary and authorization details (IAM API
 * reference).
 */

import type { AccountId } from '@lockholm/base/ids';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { type Directory, nameTable } from '@lockholm/platform/auth/directory/directory';
import type { EntityKind, Role, User } from '@lockholm/platform/auth/directory/entity';
import { alreadyExists, noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import {
  encodeDocument,
  showAttached,
  showGroup,
  showInstanceProfile,
  showPolicy,
  showUsedRole,
  showUser,
  showVersion,
} from '../entity-responses.ts';
import type { Iam } from '../iam.ts';
import { operation } from '../operation.ts';
import { pageOf } from '../paging.ts';
import { wholeAccount } from '../resolvers.ts';
import { limits } from '../rules.ts';
import { keysOf } from './access-keys.ts';
import { usedAwsPolicies } from './managed-policies.ts';

/** Returns the row of an account. Throws NoSuchEntity. */
export async function requireAccount({ rows }: Iam, id: AccountId) {
  const found = await rows.get(accountTable, id);
  if (found === undefined) throw noSuchEntity(`The account ${id} cannot be found.`);
  return found;
}

/** Aliases are unique across the server. A new alias replaces the account's old one. */
export const createAccountAlias = operation('CreateAccountAlias', {
  on: wholeAccount,
  readOnly: false,
  async run({ AccountAlias: alias }, call, _found, iam) {
    const account = await requireAccount(iam, call.account);
    const taken = await iam.rows.get(nameTable, `alias/${alias}`);
    if (taken?.value.id === call.account) return;
    if (taken?.value.id != null) throw alreadyExists(`The account alias ${alias} already exists.`);
    const { id, value } = account;
    const before = value.alias == null ? undefined : await iam.rows.get(nameTable, `alias/${value.alias}`);
    await call.commit(
      joinChanges(
        accountTable.update(account, { ...value, alias }),
        nameTable.upsert(`alias/${alias}`, taken, { id }),
        before === undefined ? {} : nameTable.update(before, { id: null }),
      ),
    );
  },
});

export const deleteAccountAlias = operation('DeleteAccountAlias', {
  on: wholeAccount,
  readOnly: false,
  async run({ AccountAlias: alias }, call, _found, iam) {
    const account = await requireAccount(iam, call.account);
    const { value } = account;
    const name = await iam.rows.get(nameTable, `alias/${alias}`);
    if (value.alias !== alias || name === undefined)
      throw noSuchEntity(`The Account Alias ${alias} cannot be found.`);
    await call.commit(
      joinChanges(
        accountTable.update(account, { ...value, alias: null }),
        nameTable.update(name, { id: null }),
      ),
    );
  },
});

export const listAccountAliases = operation('ListAccountAliases', {
  on: wholeAccount,
  readOnly: true,
  async run(_input, { account }, _found, iam) {
    const { alias } = (await requireAccount(iam, account)).value;
    return { AccountAliases: alias == null ? [] : [alias], IsTruncated: false };
  },
});

async function countOf(directory: Directory, account: AccountId, kind: EntityKind): Promise<number> {
  let count = 0;
  for await (const _ of directory.list(account, kind)) count++;
  return count;
}

export const getAccountSummary = operation('GetAccountSummary', {
  on: wholeAccount,
  readOnly: true,
  async run(_input, call, _found, iam) {
    const count = (kind: EntityKind) => countOf(iam.directory, call.account, kind);
    return {
      SummaryMap: {
        Users: await count('user'),
        Groups: await count('group'),
        Roles: await count('role'),
        Policies: await count('policy'),
        InstanceProfiles: await count('instance-profile'),
        Providers: await count('oidc-provider'),
        AccessKeysPerUserQuota: limits.accessKeysPerUser,
        GroupsPerUserQuota: limits.groupsPerUser,
        AttachedPoliciesPerUserQuota: limits.attachedPolicies,
        AttachedPoliciesPerGroupQuota: limits.attachedPolicies,
        AttachedPoliciesPerRoleQuota: limits.attachedPolicies,
        UserPolicySizeQuota: limits.inlinePolicies.user,
        GroupPolicySizeQuota: limits.inlinePolicies.group,
        RolePolicySizeQuota: limits.inlinePolicies.role,
        PolicySizeQuota: limits.managedPolicy,
        AssumeRolePolicySizeQuota: limits.trustPolicy,
        VersionsPerPolicyQuota: limits.policyVersions,
        AccountAccessKeysPresent: Math.min(1, (await keysOf(undefined, call, iam)).length),
        AccountSigningCertificatesPresent: 0,
        MFADevices: 0,
        MFADevicesInUse: 0,
        AccountMFAEnabled: 0,
        AccountPasswordPresent: 0,
        ServerCertificates: 0,
      },
    };
  },
});

/** One entity of GetAccountAuthorizationDetails: its kind, its name, and a function that describes it. */
type Detail = readonly [
  'Group' | 'Role' | 'User' | 'LocalManagedPolicy' | 'AWSManagedPolicy',
  string,
  () => Promise<object>,
];

const inlineOf = (inline: Readonly<Record<string, string>>) =>
  Object.entries(inline).map(([PolicyName, document]) => ({
    PolicyName,
    PolicyDocument: encodeDocument(document),
  }));

async function* details(iam: Iam, account: AccountId): AsyncGenerator<Detail> {
  const { directory } = iam;
  const attached = async (references: readonly string[]) =>
    (await showAttached(directory, references)).map(({ path, ...shown }) => shown);
  for await (const { value } of directory.list(account, 'group'))
    yield [
      'Group',
      value.name,
      async () => ({
        ...showGroup(value),
        GroupPolicyList: inlineOf(value.inline),
        AttachedManagedPolicies: await attached(value.attached),
      }),
    ];
  for await (const { value } of directory.list(account, 'role'))
    yield [
      'Role',
      value.name,
      async () => ({
        ...(await showUsedRole(iam, value)),
        RolePolicyList: inlineOf(value.inline),
        AttachedManagedPolicies: await attached(value.attached),
        InstanceProfileList: await profilesOf(directory, value),
      }),
    ];
  for await (const { value } of directory.list(account, 'user'))
    yield [
      'User',
      value.name,
      async () => ({
        ...(await showUser(directory, value)),
        GroupList: await groupNames(directory, value),
        UserPolicyList: inlineOf(value.inline),
        AttachedManagedPolicies: await attached(value.attached),
      }),
    ];
  for await (const { value } of directory.list(account, 'policy'))
    yield [
      'LocalManagedPolicy',
      value.name,
      async () => ({
        ...showPolicy(value),
        PolicyVersionList: value.versions.map((version) => showVersion(value, version, true)),
      }),
    ];
  for (const shown of await usedAwsPolicies(directory, account))
    yield ['AWSManagedPolicy', shown.PolicyName, async () => shown];
}

async function profilesOf(directory: Directory, role: Role) {
  const found = await Promise.all(role.instanceProfiles.map((id) => directory.byId('instance-profile', id)));
  return Promise.all(
    found.flatMap((each) => (each === undefined ? [] : [showInstanceProfile(directory, each.value)])),
  );
}

async function groupNames(directory: Directory, user: User): Promise<readonly string[]> {
  const found = await Promise.all(user.groups.map((id) => directory.byId('group', id)));
  return found.flatMap((group) => (group === undefined ? [] : [group.value.name]));
}

/**
 * Lists the account's entities with their policies. AWS managed policies are listed if they are in use,
 * because auditing tools read the documents of all attached policies.
 */
export const getAccountAuthorizationDetails = operation('GetAccountAuthorizationDetails', {
  on: wholeAccount,
  readOnly: true,
  async run(input, { account }, _found, iam) {
    const all = await Array.fromAsync(details(iam, account));
    const wanted = all.filter(([kind]) => input.Filter === undefined || input.Filter.includes(kind));
    const sorted = wanted
      .map(([kind, name, show]) => ({ key: `${kind}/${name}`, kind, show }))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
    // Describe the entities one by one, because a page is also limited in bytes, and one role can take
    // hundreds of kilobytes.
    async function* shownAfter(after = '') {
      for (const { key, kind, show } of sorted) if (key > after) yield { key, kind, shown: await show() };
    }
    const { items, ...page } = await pageOf(input, shownAfter, ({ key }) => key);
    const showAll = (kind: Detail[0]) => items.filter((item) => item.kind === kind).map(({ shown }) => shown);
    return {
      GroupDetailList: showAll('Group'),
      RoleDetailList: showAll('Role'),
      UserDetailList: showAll('User'),
      Policies: [...showAll('AWSManagedPolicy'), ...showAll('LocalManagedPolicy')],
      ...page,
    };
  },
});
