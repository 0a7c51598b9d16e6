/**
 * Writes migrated IAM users, groups, roles, policies and identity providers to the destination.
 *
 * IAM attaches one policy at a time, so a user could briefly have an Allow without the Deny that limits it.
 * Users and roles therefore have a deny-all permissions boundary until all their policies are in place. A new
 * group has no members until then. The migrating user does not get the boundary, which would lock that user
 * out.
 */
import type { IAM } from '@aws-sdk/client-iam';
import { digestOf, type ItemOf, lastPartOf, type PolicyHolder, type Tags, tagList } from '../items.ts';
import { INTERIM_BOUNDARY, interimTrust, isMigrator } from '../permissions/interim.ts';
import { isAllow, statementsOf } from '../permissions/translate.ts';
import { policyText, type WriteContext, type Writers, without } from './writer.ts';

const MAX_POLICY_VERSIONS = 5;
/** The value of a user, group or role that does not exist. */
const NOTHING: PolicyHolder = { name: '', path: '/', tags: {}, inline: {}, attached: [], groups: [] };

/** The calls of IAM that differ only in whether they name a user, a group or a role. */
interface PolicyCalls {
  put(PolicyName: string, PolicyDocument: string): Promise<unknown>;
  delete(PolicyName: string): Promise<unknown>;
  attach(PolicyArn: string): Promise<unknown>;
  detach(PolicyArn: string): Promise<unknown>;
}

/**
 * Updates the policies of a user, group or role. Changes that restrict access are made first, because a group
 * has no boundary and keeps its members during the update.
 */
async function changePolicies(
  calls: PolicyCalls,
  desired: PolicyHolder,
  present: PolicyHolder,
  context: WriteContext,
) {
  const denies = (policy: Parameters<typeof statementsOf>[0]) => !statementsOf(policy).every(isAllow);
  const managedDenies = (arn: string) =>
    [context.source, context.here].some((side) =>
      side.items
        .values()
        .some(
          (item) =>
            item.kind === 'policy' && item.value?.name === lastPartOf(arn) && denies(item.value.document),
        ),
    ) || arn === INTERIM_BOUNDARY;
  const changed = Object.entries(desired.inline).filter(
    ([name, policy]) => digestOf(policy) !== digestOf(present.inline[name]),
  );
  const changes = [
    ...changed.map(([name, policy]) => ({
      isLimit: denies(policy),
      run: () => calls.put(name, policyText(policy)),
    })),
    ...without(desired.attached, present.attached).map((arn) => ({
      isLimit: managedDenies(arn),
      run: () => calls.attach(arn),
    })),
    ...without(Object.keys(present.inline), Object.keys(desired.inline)).map((name) => ({
      isLimit: !denies(present.inline[name]),
      run: () => calls.delete(name),
    })),
    ...without(present.attached, desired.attached).map((arn) => ({
      isLimit: !managedDenies(arn),
      run: () => calls.detach(arn),
    })),
  ];
  for (const { run } of changes.sort((a, b) => Number(b.isLimit) - Number(a.isLimit))) await run();
}

async function changeTags(
  desired: Tags,
  present: Tags | undefined,
  tag: (list: ReturnType<typeof tagList>) => Promise<unknown>,
  untag: (keys: string[]) => Promise<unknown>,
): Promise<void> {
  if (digestOf(desired) === digestOf(present)) return;
  const removed = without(Object.keys(present ?? {}), Object.keys(desired));
  if (removed.length > 0) await untag(removed);
  if (Object.keys(desired).length > 0) await tag(tagList(desired));
}

async function writeUser(item: ItemOf<'user'>, present: PolicyHolder | undefined, context: WriteContext) {
  const iam = context.to.iam();
  const UserName = lastPartOf(item.arn);
  const { value: desired = NOTHING } = item;
  const interim = { UserName, PermissionsBoundary: INTERIM_BOUNDARY };
  const isSelf = isMigrator(item.arn, context.to.identity);
  if (present === undefined) await iam.createUser({ ...interim, Path: desired.path });
  else if (!isSelf) await iam.putUserPermissionsBoundary(interim);
  const calls: PolicyCalls = {
    put: (PolicyName, PolicyDocument) => iam.putUserPolicy({ UserName, PolicyName, PolicyDocument }),
    delete: (PolicyName) => iam.deleteUserPolicy({ UserName, PolicyName }),
    attach: (PolicyArn) => iam.attachUserPolicy({ UserName, PolicyArn }),
    detach: (PolicyArn) => iam.detachUserPolicy({ UserName, PolicyArn }),
  };
  await changePolicies(calls, desired, present ?? NOTHING, context);
  for (const group of without(present?.groups, desired.groups))
    await iam.removeUserFromGroup({ UserName, GroupName: lastPartOf(group) });
  for (const group of without(desired.groups, present?.groups))
    await iam.addUserToGroup({ UserName, GroupName: lastPartOf(group) });
  if (item.value === undefined) return deleteUser(iam, UserName);
  await changeTags(
    desired.tags,
    present?.tags,
    (Tags) => iam.tagUser({ UserName, Tags }),
    (TagKeys) => iam.untagUser({ UserName, TagKeys }),
  );
  if (desired.boundary)
    await iam.putUserPermissionsBoundary({ UserName, PermissionsBoundary: desired.boundary });
  else if (!isSelf || present?.boundary) await iam.deleteUserPermissionsBoundary({ UserName });
}

async function deleteUser(iam: IAM, UserName: string): Promise<void> {
  for (const { AccessKeyId } of (await iam.listAccessKeys({ UserName })).AccessKeyMetadata ?? [])
    await iam.deleteAccessKey({ UserName, AccessKeyId });
  await iam.deleteUser({ UserName });
}

async function writeRole(item: ItemOf<'role'>, present: PolicyHolder | undefined, context: WriteContext) {
  const iam = context.to.iam();
  const RoleName = lastPartOf(item.arn);
  const { value: desired = NOTHING } = item;
  const interim = { RoleName, PermissionsBoundary: INTERIM_BOUNDARY };
  const isSelf = isMigrator(item.arn, context.to.identity);
  // Create the role with a trust policy that denies everyone. Trust policies can name other roles, so the
  // real policies are set once all roles exist.
  if (present === undefined)
    await iam.createRole({
      ...interim,
      Path: desired.path,
      AssumeRolePolicyDocument: policyText(interimTrust()),
    });
  else if (!isSelf) await iam.putRolePermissionsBoundary(interim);
  const calls: PolicyCalls = {
    put: (PolicyName, PolicyDocument) => iam.putRolePolicy({ RoleName, PolicyName, PolicyDocument }),
    delete: (PolicyName) => iam.deleteRolePolicy({ RoleName, PolicyName }),
    attach: (PolicyArn) => iam.attachRolePolicy({ RoleName, PolicyArn }),
    detach: (PolicyArn) => iam.detachRolePolicy({ RoleName, PolicyArn }),
  };
  await changePolicies(calls, desired, present ?? NOTHING, context);
  if (item.value === undefined) return void (await iam.deleteRole({ RoleName }));
  await iam.updateRole({
    RoleName,
    Description: desired.description ?? '',
    MaxSessionDuration: desired.maxSessionSeconds,
  });
  await changeTags(
    desired.tags,
    present?.tags,
    (Tags) => iam.tagRole({ RoleName, Tags }),
    (TagKeys) => iam.untagRole({ RoleName, TagKeys }),
  );
  if (desired.boundary)
    await iam.putRolePermissionsBoundary({ RoleName, PermissionsBoundary: desired.boundary });
  else if (!isSelf || present?.boundary) await iam.deleteRolePermissionsBoundary({ RoleName });
}

async function writeGroup(
  { arn, value }: ItemOf<'group'>,
  present: PolicyHolder | undefined,
  context: WriteContext,
) {
  const iam = context.to.iam();
  const GroupName = lastPartOf(arn);
  if (present === undefined) await iam.createGroup({ GroupName, Path: value?.path });
  // Refuse to delete a group that still has members, because they would lose its Denies. A member may have
  // been added at the destination, or its own update may not have been accepted.
  if (value === undefined && (await iam.getGroup({ GroupName })).Users?.length)
    throw new Error('the group still has members');
  const calls: PolicyCalls = {
    put: (PolicyName, PolicyDocument) => iam.putGroupPolicy({ GroupName, PolicyName, PolicyDocument }),
    delete: (PolicyName) => iam.deleteGroupPolicy({ GroupName, PolicyName }),
    attach: (PolicyArn) => iam.attachGroupPolicy({ GroupName, PolicyArn }),
    detach: (PolicyArn) => iam.detachGroupPolicy({ GroupName, PolicyArn }),
  };
  await changePolicies(calls, value ?? NOTHING, present ?? NOTHING, context);
  if (value === undefined) await iam.deleteGroup({ GroupName });
}

/** Deletes a policy's oldest versions, until `left` versions remain besides the default version. */
async function pruneVersions(iam: IAM, PolicyArn: string, left: number): Promise<void> {
  const { Versions = [] } = await iam.listPolicyVersions({ PolicyArn });
  const newestFirst = Versions.filter((version) => !version.IsDefaultVersion).sort(
    (a, b) => Number(b.VersionId?.slice(1)) - Number(a.VersionId?.slice(1)),
  );
  for (const { VersionId } of newestFirst.slice(left))
    await iam.deletePolicyVersion({ PolicyArn, VersionId });
}

export const iamWriters: Writers<'policy' | 'provider' | 'group' | 'user' | 'role' | 'trust'> = {
  user: writeUser,
  role: writeRole,
  group: writeGroup,

  trust: ({ arn, value }, _, { to }) =>
    to.iam().updateAssumeRolePolicy({ RoleName: lastPartOf(arn), PolicyDocument: policyText(value) }),

  async policy({ arn: PolicyArn, value }, present, { to }) {
    const iam = to.iam();
    if (value === undefined)
      return pruneVersions(iam, PolicyArn, 0).then(() => iam.deletePolicy({ PolicyArn }));
    const PolicyDocument = policyText(value.document);
    if (present === undefined)
      await iam.createPolicy({ PolicyName: value.name, Path: value.path, PolicyDocument });
    else if (digestOf(value.document) !== digestOf(present.document)) {
      await pruneVersions(iam, PolicyArn, MAX_POLICY_VERSIONS - 2);
      await iam.createPolicyVersion({ PolicyArn, PolicyDocument, SetAsDefault: true });
    }
    return changeTags(
      value.tags,
      present?.tags,
      (Tags) => iam.tagPolicy({ PolicyArn, Tags }),
      (TagKeys) => iam.untagPolicy({ PolicyArn, TagKeys }),
    );
  },

  /**
   * Deletes and recreates a provider. That is safe, because trust policies refer to it by its unchanged ARN.
   */
  async provider({ arn, value }, present, { to }) {
    if (present !== undefined) await to.iam().deleteOpenIDConnectProvider({ OpenIDConnectProviderArn: arn });
    if (value === undefined) return;
    await to.iam().createOpenIDConnectProvider({
      Url: `https://${value.url}`,
      ClientIDList: value.clientIds,
      ...(value.thumbprints.length > 0 && { ThumbprintList: value.thumbprints }),
      ...(Object.keys(value.tags).length > 0 && { Tags: tagList(value.tags) }),
    });
  },
};
