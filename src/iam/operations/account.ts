/**
 * The IAM operations on the account as a whole: its alias, summary and authorization details (IAM API
 * reference).
 */

import type { AccountId } from '@lockholm/base/ids';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { type Directory, nameTable } from '@lockholm/platform/auth/directory/directory';
import type { Entities, EntityKind, User } from '@lockholm/platform/auth/directory/entity';
import { alreadyExists, noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Iam } from '../dependencies.ts';
import { limits } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { wholeAccount } from '../requests/resolvers.ts';
import { keysOf } from './access-keys.ts';
import { usedAwsPolicies } from './managed-policies.ts';
import { pageOfSections, type Section } from './shared/paging.ts';
import {
  encodeDocument,
  showAttached,
  showGroup,
  showPolicy,
  showProfilesOf,
  showUsedRole,
  showUser,
  showVersion,
} from './shared/responses.ts';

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

const inlineOf = (inline: Readonly<Record<string, string>>) =>
  Object.entries(inline).map(([PolicyName, document]) => ({
    PolicyName,
    PolicyDocument: encodeDocument(document),
  }));

/** Returns the sections of GetAccountAuthorizationDetails. Each describes one entity at a time. */
function detailSections(iam: Iam, account: AccountId): readonly Section<{ name: string; shown: object }>[] {
  const { directory } = iam;
  const attached = async (references: readonly string[]) =>
    (await showAttached(directory, references)).map(({ path, ...shown }) => shown);
  const describing = <Kind extends EntityKind>(
    kind: Kind,
    show: (entity: Entities[Kind]) => Promise<object>,
  ) =>
    async function* (after: string | undefined) {
      for await (const { value } of directory.list(account, kind, { after }))
        yield { name: value.name, shown: await show(value) };
    };
  async function* describeAwsPolicies(after = '') {
    const used = await usedAwsPolicies(directory, account);
    for (const shown of used.sort((a, b) => (a.PolicyName < b.PolicyName ? -1 : 1)))
      if (shown.PolicyName > after) yield { name: shown.PolicyName, shown };
  }
  const describeGroups = describing('group', async (group) => ({
    ...showGroup(group),
    GroupPolicyList: inlineOf(group.inline),
    AttachedManagedPolicies: await attached(group.attached),
  }));
  const describePolicies = describing('policy', async (policy) => ({
    ...showPolicy(policy),
    PolicyVersionList: policy.versions.map((version) => showVersion(policy, version, true)),
  }));
  const describeRoles = describing('role', async (role) => ({
    ...(await showUsedRole(iam, role)),
    RolePolicyList: inlineOf(role.inline),
    AttachedManagedPolicies: await attached(role.attached),
    InstanceProfileList: await Array.fromAsync(showProfilesOf(directory, role)),
  }));
  const describeUsers = describing('user', async (user) => ({
    ...(await showUser(directory, user)),
    GroupList: await groupNames(directory, user),
    UserPolicyList: inlineOf(user.inline),
    AttachedManagedPolicies: await attached(user.attached),
  }));
  return [
    ['AWSManagedPolicy', describeAwsPolicies],
    ['Group', describeGroups],
    ['LocalManagedPolicy', describePolicies],
    ['Role', describeRoles],
    ['User', describeUsers],
  ];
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
    const sections = detailSections(iam, account).filter(
      ([kind]) => input.Filter?.some((wanted) => wanted === kind) ?? true,
    );
    const { items, ...page } = await pageOfSections(input, sections);
    const showAll = (kind: string) => items.filter((item) => item.kind === kind).map(({ shown }) => shown);
    return {
      GroupDetailList: showAll('Group'),
      RoleDetailList: showAll('Role'),
      UserDetailList: showAll('User'),
      Policies: [...showAll('AWSManagedPolicy'), ...showAll('LocalManagedPolicy')],
      ...page,
    };
  },
});
