/**
 * Plans the deletion of a user, a group, a role or a managed policy. IAM deletes each only after its parts
 * are removed.
 */

import type { InputOf, NameIn } from '../../../src/base/aws/shapes/operation-model.ts';
import { iam } from '../api/iam.ts';
import { loadAll } from '../api/queries.ts';
import { type Holder, nameInput } from './holder.ts';
import type { Iam } from './iam-list.ts';

export interface Step {
  readonly description: string;
  readonly command: string;
  run(): Promise<unknown>;
}

export interface Steps {
  /** The calls that block the entity and remove its parts, in order. */
  readonly parts: readonly Step[];
  /** The call that deletes the entity. */
  readonly last: Step;
}

/** The steps of a deletion, or the reason why the console does not attempt it. */
export type Plan = Steps | { readonly refusal: string };

/** IAM's quotas keep each list of parts within one page of this size. */
const MaxItems = 1000;

const step = <N extends NameIn<Iam>>(description: string, name: N, input: InputOf<Iam, N>): Step => ({
  description,
  command: iam.command(name, input),
  run: () => iam.call(name, input),
});

/**
 * Returns the step that must precede the removal of a principal's policies and groups, if it has any.
 *
 * No order of removal is safe: any policy may have a Deny that limits another policy, a key policy or a
 * bucket policy, and sessions outlive access keys. A permissions boundary is the only policy that IAM lets a
 * principal keep until its deletion, so an interrupted deletion leaves the principal blocked.
 */
function blockBefore(removals: readonly Step[], kind: 'User' | 'Role', name: string): readonly Step[] {
  if (removals.length === 0) return [];
  return [
    step(
      `Block the ${kind.toLowerCase()}’s own access, with the permissions boundary AWSDenyAll`,
      `Put${kind}PermissionsBoundary`,
      {
        ...nameInput({ kind, name }),
        PermissionsBoundary: 'arn:aws:iam::aws:policy/AWSDenyAll',
      },
    ),
  ];
}

async function policySteps(holder: Holder): Promise<readonly Step[]> {
  const { kind } = holder;
  const input = nameInput(holder);
  const [{ AttachedPolicies = [] }, { PolicyNames }] = await Promise.all([
    iam.call(`ListAttached${kind}Policies`, { ...input, MaxItems }),
    iam.call(`List${kind}Policies`, { ...input, MaxItems }),
  ]);
  return [
    ...AttachedPolicies.map(({ PolicyName, PolicyArn = '' }) =>
      step(`Detach the policy ${PolicyName}`, `Detach${kind}Policy`, { ...input, PolicyArn }),
    ),
    ...PolicyNames.map((PolicyName) =>
      step(`Delete the inline policy ${PolicyName}`, `Delete${kind}Policy`, { ...input, PolicyName }),
    ),
  ];
}

/** Callers cannot delete themselves here, because they would lose their access before the last step. */
const refuseSelf = (noun: string): Plan => ({
  refusal: `You are signed in as this ${noun}. Have another administrator delete it.`,
});

export async function planUserDeletion(UserName: string, callerArn: string): Promise<Plan> {
  if (callerArn.includes(':user/') && callerArn.toLowerCase().endsWith(`/${UserName.toLowerCase()}`))
    return refuseSelf('user');
  const [{ AccessKeyMetadata }, policies, { Groups }] = await Promise.all([
    iam.call('ListAccessKeys', { UserName, MaxItems }),
    policySteps({ kind: 'User', name: UserName }),
    iam.call('ListGroupsForUser', { UserName, MaxItems }),
  ]);
  const groups = Groups.map(({ GroupName }) =>
    step(`Remove the user from the group ${GroupName}`, 'RemoveUserFromGroup', { UserName, GroupName }),
  );
  return {
    parts: [
      ...blockBefore([...policies, ...groups], 'User', UserName),
      ...AccessKeyMetadata.map(({ AccessKeyId = '' }) =>
        step(`Delete the access key ${AccessKeyId}`, 'DeleteAccessKey', { UserName, AccessKeyId }),
      ),
      ...policies,
      ...groups,
    ],
    last: step(`Delete the user ${UserName}`, 'DeleteUser', { UserName }),
  };
}

/**
 * Removes the users before the policies. In the other order, a user could lose the group's Deny while its
 * Allow still applies.
 */
export async function planGroupDeletion(GroupName: string, callerArn: string): Promise<Plan> {
  const [users, policies] = await Promise.all([
    loadAll(async (Marker) => {
      const page = await iam.call('GetGroup', { GroupName, Marker, MaxItems });
      return { items: page.Users, next: page.Marker };
    }),
    policySteps({ kind: 'Group', name: GroupName }),
  ]);
  if (users.some(({ Arn }) => Arn === callerArn))
    return {
      refusal:
        'You are in this group, so you could lose your permissions halfway. Leave the group first, or have another administrator delete it.',
    };
  return {
    parts: [
      ...users.map(({ UserName }) =>
        step(`Remove the user ${UserName} from the group`, 'RemoveUserFromGroup', { UserName, GroupName }),
      ),
      ...policies,
    ],
    last: step(`Delete the group ${GroupName}`, 'DeleteGroup', { GroupName }),
  };
}

export async function planRoleDeletion(RoleName: string, callerArn: string): Promise<Plan> {
  if (callerArn.toLowerCase().includes(`:assumed-role/${RoleName.toLowerCase()}/`)) return refuseSelf('role');
  const [{ InstanceProfiles }, policies] = await Promise.all([
    iam.call('ListInstanceProfilesForRole', { RoleName, MaxItems }),
    policySteps({ kind: 'Role', name: RoleName }),
  ]);
  return {
    parts: [
      ...blockBefore(policies, 'Role', RoleName),
      ...InstanceProfiles.map(({ InstanceProfileName }) =>
        step(
          `Remove the role from the instance profile ${InstanceProfileName}`,
          'RemoveRoleFromInstanceProfile',
          { RoleName, InstanceProfileName },
        ),
      ),
      ...policies,
    ],
    last: step(`Delete the role ${RoleName}`, 'DeleteRole', { RoleName }),
  };
}

/** Refuses a policy that is in use, because removing a Deny or a permissions boundary would widen access. */
export async function planPolicyDeletion(PolicyArn: string): Promise<Plan> {
  const [{ Policy = {} }, { Versions = [] }] = await Promise.all([
    iam.call('GetPolicy', { PolicyArn }),
    iam.call('ListPolicyVersions', { PolicyArn }),
  ]);
  if (Policy.PermissionsBoundaryUsageCount)
    return {
      refusal:
        'This policy is a permissions boundary. First give its users and roles another one, with Set boundary on their pages.',
    };
  if (Policy.AttachmentCount)
    return {
      refusal: 'This policy is in use. First detach it from each user, group and role under Attachments.',
    };
  return {
    parts: Versions.filter(({ IsDefaultVersion }) => !IsDefaultVersion).map(({ VersionId = '' }) =>
      step(`Delete version ${VersionId}`, 'DeletePolicyVersion', { PolicyArn, VersionId }),
    ),
    last: step(`Delete the policy ${Policy.PolicyName}`, 'DeletePolicy', { PolicyArn }),
  };
}
