/**
 * Converts entities to IAM's response shapes. Policy documents are URL-encoded (IAM API reference,
 * "GetRole").
 */
import type {
  AttachedPermissionsBoundary,
  AttachedPolicy,
  PermissionsBoundaryAttachmentType,
  Group as ShownGroup,
  InstanceProfile as ShownInstanceProfile,
  Policy as ShownPolicy,
  Role as ShownRole,
  User as ShownUser,
  PolicyVersion as ShownVersion,
} from '@lockholm/base/aws/shapes/iam';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import {
  entityArn,
  type Group,
  type InstanceProfile,
  type ManagedPolicy,
  type PolicyVersion,
  type Role,
  type User,
} from '@lockholm/platform/auth/directory/entity';
import { loadPolicy } from '@lockholm/platform/auth/directory/policy-reference';
import { toPrincipalArns } from '@lockholm/platform/auth/directory/principal-ids';
import { escapeWideCharacters } from '@lockholm/policy/normalise';
import type { Iam } from '../../dependencies.ts';

/** Percent-encodes as in RFC 3986, including the five reserved characters that `encodeURIComponent` skips. */
export const encodeDocument = (document: string): string =>
  encodeURIComponent(document).replace(
    /[!'()*]/g,
    (each) => `%${each.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** Returns the API's `User`. An empty tag list is omitted. */
export async function showUser(directory: Directory, user: User): Promise<ShownUser> {
  return {
    Path: user.path,
    UserName: user.name,
    UserId: user.id,
    Arn: entityArn('user', user),
    CreateDate: user.created,
    PermissionsBoundary: await showBoundary(directory, user.boundary),
    Tags: user.tags.length === 0 ? undefined : user.tags,
  };
}

/** Returns the API's `Group`, which lists neither members nor policies. */
export const showGroup = (group: Group): ShownGroup => ({
  Path: group.path,
  GroupName: group.name,
  GroupId: group.id,
  Arn: entityArn('group', group),
  CreateDate: group.created,
});

/** Returns the API's `Role`, with the unique ids in its trust policy converted back to ARNs. */
export async function showRole(directory: Directory, role: Role): Promise<ShownRole> {
  return {
    Path: role.path,
    RoleName: role.name,
    RoleId: role.id,
    Arn: entityArn('role', role),
    CreateDate: role.created,
    AssumeRolePolicyDocument: encodeDocument(
      escapeWideCharacters(await toPrincipalArns(directory, role.trust)),
    ),
    Description: role.description === '' ? undefined : role.description,
    MaxSessionDuration: role.maxSession,
    PermissionsBoundary: await showBoundary(directory, role.boundary),
    Tags: role.tags.length === 0 ? undefined : role.tags,
  };
}

/** Like `showRole`, with the time and Region of the role's last use, which list operations omit. */
export async function showUsedRole({ directory, lastUse }: Iam, role: Role): Promise<ShownRole> {
  const use = await lastUse(role.id, role.created);
  return {
    ...(await showRole(directory, role)),
    RoleLastUsed: use === undefined ? {} : { LastUsedDate: use.time, Region: use.region },
  };
}

/** Returns the API's `Policy`: the metadata, without a document. */
export const showPolicy = (policy: ManagedPolicy): ShownPolicy => ({
  PolicyName: policy.name,
  PolicyId: policy.id,
  Arn: entityArn('policy', policy),
  Path: policy.path,
  DefaultVersionId: policy.defaultVersion,
  AttachmentCount: policy.attachments,
  PermissionsBoundaryUsageCount: policy.boundaries,
  IsAttachable: true,
  Description: policy.description === '' ? undefined : policy.description,
  CreateDate: policy.created,
  UpdateDate: policy.updated,
  Tags: policy.tags.length === 0 ? undefined : policy.tags,
});

/** Returns the API's `PolicyVersion`, with the URL-encoded document if `withDocument` is set. */
export const showVersion = (
  policy: ManagedPolicy,
  version: PolicyVersion,
  withDocument: boolean,
): ShownVersion => ({
  Document: withDocument ? encodeDocument(version.document) : undefined,
  VersionId: version.id,
  IsDefaultVersion: version.id === policy.defaultVersion,
  CreateDate: version.created,
});

/** Returns the API's `InstanceProfile`, with its role in full. */
export async function showInstanceProfile(
  directory: Directory,
  profile: InstanceProfile,
): Promise<ShownInstanceProfile> {
  const role = profile.role === null ? undefined : await directory.byId('role', profile.role);
  return showProfileWith(profile, role === undefined ? [] : [await showRole(directory, role.value)]);
}

/** Yields the API's `InstanceProfile` for each instance profile of a role. */
export async function* showProfilesOf(
  directory: Directory,
  role: Role,
): AsyncGenerator<ShownInstanceProfile> {
  if (role.instanceProfiles.length === 0) return;
  const roles = [await showRole(directory, role)];
  for (const id of role.instanceProfiles) {
    const profile = await directory.byId('instance-profile', id);
    if (profile !== undefined) yield showProfileWith(profile.value, roles);
  }
}

function showProfileWith(profile: InstanceProfile, roles: readonly ShownRole[]): ShownInstanceProfile {
  return {
    Path: profile.path,
    InstanceProfileName: profile.name,
    InstanceProfileId: profile.id,
    Arn: entityArn('instance-profile', profile),
    CreateDate: profile.created,
    Roles: roles,
    Tags: profile.tags.length === 0 ? undefined : profile.tags,
  };
}

/** AWS returns `Policy`, although its service model defines only `PermissionsBoundaryPolicy`. */
const BOUNDARY_TYPE = 'Policy' as string as PermissionsBoundaryAttachmentType;

/** Resolves the reference to a permissions boundary. Returns undefined if there is none. */
async function showBoundary(
  directory: Directory,
  reference: string | null,
): Promise<AttachedPermissionsBoundary | undefined> {
  const policy = reference === null ? undefined : await loadPolicy(directory, reference);
  return policy && { PermissionsBoundaryType: BOUNDARY_TYPE, PermissionsBoundaryArn: policy.arn };
}

/** Resolves policy references to names and ARNs. `path` is for filtering, and is not part of the response. */
export async function showAttached(
  directory: Directory,
  references: readonly string[],
): Promise<readonly (Required<AttachedPolicy> & { readonly path: string })[]> {
  const found = await Promise.all(references.map((reference) => loadPolicy(directory, reference)));
  return found.flatMap((policy) =>
    policy === undefined ? [] : [{ PolicyName: policy.name, PolicyArn: policy.arn, path: policy.path }],
  );
}
