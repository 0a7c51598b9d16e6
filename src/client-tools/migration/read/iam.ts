/** Reads an account's IAM users, groups, roles, policies and OpenID Connect providers, for a migration. */
import type { AttachedPolicy, IAM, PolicyDetail, RoleDetail, Tag } from '@aws-sdk/client-iam';
import { ignoring } from '../../sdk/errors.ts';
import { lastPartOf, type ManagedPolicy, type PolicyHolder, toTags } from '../items.ts';
import { allPages, forEachConcurrently, type Inventory, toPolicy } from './inventory.ts';

/** The names under which the inventory records these two listings. */
export const IDENTITIES = 'users, groups, roles and policies';
export const PROVIDERS = 'OpenID Connect providers';

const nextOf = (page: { IsTruncated?: boolean | undefined; Marker?: string | undefined }) =>
  page.IsTruncated ? page.Marker : undefined;

interface Detail extends Pick<RoleDetail, 'Path' | 'PermissionsBoundary'> {
  readonly AttachedManagedPolicies?: readonly AttachedPolicy[] | undefined;
  readonly Tags?: readonly Tag[] | undefined;
}

const holderOf = (arn: string, detail: Detail, inline: readonly PolicyDetail[] = []): PolicyHolder => ({
  name: lastPartOf(arn),
  path: detail.Path ?? '/',
  tags: toTags(detail.Tags),
  inline: Object.fromEntries(inline.map((each) => [each.PolicyName, toPolicy(each.PolicyDocument)])),
  attached: (detail.AttachedManagedPolicies ?? []).map(({ PolicyArn = '' }) => PolicyArn),
  groups: [],
  boundary: detail.PermissionsBoundary?.PermissionsBoundaryArn,
});

/**
 * Adds all identities to `found`, even those that are not selected. An unselected group or policy may have a
 * Deny that applies to a selected user.
 */
export async function readIdentities(iam: IAM, found: Inventory): Promise<void> {
  const listing = IDENTITIES;
  const pages = await allPages(
    (Marker) =>
      iam.getAccountAuthorizationDetails({ Marker, Filter: ['User', 'Group', 'Role', 'LocalManagedPolicy'] }),
    nextOf,
  );
  const groups = pages.flatMap((page) => page.GroupDetailList ?? []);
  for (const { Arn: arn = '', ...group } of groups)
    found.add({ kind: 'group', arn, name: arn, listing, value: holderOf(arn, group, group.GroupPolicyList) });
  const groupArns = new Map(groups.map(({ GroupName, Arn }) => [GroupName, Arn]));
  for (const { Arn: arn = '', GroupList = [], ...user } of pages.flatMap(
    (page) => page.UserDetailList ?? [],
  )) {
    const value = {
      ...holderOf(arn, user, user.UserPolicyList),
      groups: GroupList.map((name) => groupArns.get(name) ?? name),
    };
    found.add({ kind: 'user', arn, name: arn, listing, value });
    if (user.UserId) found.uniqueIds.set(user.UserId, arn);
  }
  await forEachConcurrently(
    pages.flatMap((page) => page.RoleDetailList ?? []),
    ({ Arn: arn = '', ...role }) =>
      found.attempt(arn, async () => {
        const { Role } = await iam.getRole({ RoleName: role.RoleName });
        const more = {
          description: Role?.Description || undefined,
          maxSessionSeconds: Role?.MaxSessionDuration ?? 3600,
        };
        const trust = toPolicy(role.AssumeRolePolicyDocument);
        found.add({
          kind: 'role',
          arn,
          name: arn,
          listing,
          value: { ...holderOf(arn, role, role.RolePolicyList), ...more },
        });
        if (role.RoleId) found.uniqueIds.set(role.RoleId, arn);
        found.add({ kind: 'trust', arn, name: `${arn}#trust`, value: trust });
      }),
  );
  await forEachConcurrently(
    pages.flatMap((page) => page.Policies ?? []).filter(({ Arn = '' }) => !isAwsManaged(Arn)),
    ({ Arn: arn = '', Path: path = '/', PolicyVersionList = [] }) =>
      found.attempt(arn, async () => {
        const tagPages = await allPages((Marker) => iam.listPolicyTags({ PolicyArn: arn, Marker }), nextOf);
        const tags = toTags(tagPages.flatMap((page) => page.Tags ?? []));
        const document = toPolicy(PolicyVersionList.find((version) => version.IsDefaultVersion)?.Document);
        found.add({
          kind: 'policy',
          arn,
          name: arn,
          listing,
          value: { name: lastPartOf(arn), path, tags, document },
        });
      }),
  );
}

export async function readProviders(iam: IAM, found: Inventory): Promise<void> {
  const pages = await allPages(
    () => iam.listOpenIDConnectProviders({}),
    () => undefined,
  );
  await forEachConcurrently(
    pages.flatMap((page) => page.OpenIDConnectProviderList ?? []),
    ({ Arn: arn = '' }) =>
      found.attempt(arn, async () => {
        const provider = await iam.getOpenIDConnectProvider({ OpenIDConnectProviderArn: arn });
        const { Url = '', ClientIDList: clientIds = [], ThumbprintList: thumbprints = [] } = provider;
        const value = {
          url: Url.replace(/^https:\/\//, ''),
          clientIds,
          thumbprints,
          tags: toTags(provider.Tags),
        };
        found.add({ kind: 'provider', arn, name: arn, listing: PROVIDERS, value });
      }),
  );
}

export const isAwsManaged = (arn: string): boolean => arn.split(':')[4] === 'aws';

/** Reads an AWS managed policy. Resolves to undefined if the server has no such policy. */
export async function readAwsPolicy(iam: IAM, PolicyArn: string): Promise<ManagedPolicy | undefined> {
  const { Policy } = (await iam.getPolicy({ PolicyArn }).catch(ignoring('NoSuchEntityException'))) ?? {};
  if (Policy === undefined) return undefined;
  const { PolicyVersion } = await iam.getPolicyVersion({ PolicyArn, VersionId: Policy.DefaultVersionId });
  return {
    name: lastPartOf(PolicyArn),
    path: Policy.Path ?? '/',
    tags: {},
    document: toPolicy(PolicyVersion?.Document),
  };
}
