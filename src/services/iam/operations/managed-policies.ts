/** IAM API reference: customer managed policies and their versions. AWS managed policies are read-only. */

import { hash } from 'node:crypto';
import { ServiceError } from '../../../core/errors.ts';
import type { AccountId } from '../../../core/ids.ts';
import type {
  CreatePolicyRequest,
  CreatePolicyResponse,
  CreatePolicyVersionRequest,
  CreatePolicyVersionResponse,
  DeletePolicyRequest,
  DeletePolicyVersionRequest,
  GetPolicyRequest,
  GetPolicyResponse,
  GetPolicyVersionRequest,
  GetPolicyVersionResponse,
  ListEntitiesForPolicyRequest,
  ListEntitiesForPolicyResponse,
  ListPoliciesRequest,
  ListPoliciesResponse,
  ListPolicyVersionsRequest,
  ListPolicyVersionsResponse,
  SetDefaultPolicyVersionRequest,
} from '../../../core/shapes/iam.ts';
import type { Directory } from '../../../platform/auth/directory/directory.ts';
import type { ManagedPolicy, StoredEntity } from '../../../platform/auth/directory/entity.ts';
import { deleteConflict, limitExceeded, noSuchEntity } from '../../../platform/auth/directory/errors.ts';
import { type AwsPolicy, awsPolicies } from '../../../platform/auth/directory/managed-policies.ts';
import { type FoundPolicy, requirePolicy } from '../../../platform/auth/directory/policy-reference.ts';
import { encodeDocument, showPolicy, showVersion } from '../entity-responses.ts';
import { type IamRow, onAccount, onNew } from '../handler.ts';
import type { Iam, IamCall } from '../iam.ts';
import { requireIdentityPolicy } from '../identity-policy.ts';
import { pageOfList, policyKey } from '../paging.ts';
import { limits, requireValidTags } from '../rules.ts';

interface NamesPolicy {
  readonly PolicyArn: string;
}

/** Defines a read-only operation on the managed policy in `PolicyArn`. */
const onPolicy = <Input extends NamesPolicy, Output>(
  run: (input: Input, policy: FoundPolicy, call: IamCall, iam: Iam) => Promise<Output>,
): IamRow => ({
  readOnly: true,
  resource: ({ PolicyArn }: Input) => PolicyArn,
  run: async (input: Input, call: IamCall, iam: Iam) =>
    run(input, await requirePolicy(iam.directory, call.account, input.PolicyArn), call, iam),
});

/** Defines an operation that changes a policy. It refuses AWS managed policies. */
const onCustomerPolicy = <Input extends NamesPolicy, Output>(
  run: (input: Input, policy: StoredEntity<'policy'>, call: IamCall, iam: Iam) => Promise<Output>,
): IamRow => ({
  ...onPolicy<Input, Output>((input, { stored, arn }, call, iam) => {
    if (stored === undefined)
      throw new ServiceError(
        'AccessDeniedException',
        `Policy ${arn} is managed by AWS and cannot be changed.`,
      );
    return run(input, stored, call, iam);
  }),
  readOnly: false,
});

export const createPolicy = onNew<CreatePolicyRequest, CreatePolicyResponse>(
  'policy',
  'PolicyName',
  async (input, call, { directory }) => {
    const { account, time: created } = call;
    requireIdentityPolicy(input.PolicyDocument, 'managed', limits.managedPolicy);
    const { value, change } = await directory.create('policy', {
      account,
      name: input.PolicyName,
      path: input.Path ?? '/',
      created,
      updated: created,
      tags: requireValidTags(input.Tags ?? []),
      description: input.Description ?? '',
      versions: [{ id: 'v1', document: input.PolicyDocument, created }],
      defaultVersion: 'v1',
      nextVersion: 2,
      attachments: 0,
      boundaries: 0,
    });
    await call.commit(change);
    const { Description, ...shown } = showPolicy(value);
    return { Policy: shown };
  },
);

const showAwsPolicy = (policy: AwsPolicy) => ({
  PolicyName: policy.name,
  PolicyId: `ANPA${hash('sha256', policy.name).toUpperCase().slice(0, 17)}`,
  Arn: policy.arn,
  Path: policy.path,
  DefaultVersionId: policy.version,
  IsAttachable: true,
  CreateDate: policy.created,
  UpdateDate: policy.updated,
});

export const getPolicy = onPolicy<GetPolicyRequest, GetPolicyResponse>(
  async (_input, { arn, stored }, { account }, iam) => {
    // Unlike the other operations, GetPolicy returns an empty tag list instead of omitting it.
    if (stored !== undefined) return { Policy: { ...showPolicy(stored.value), Tags: stored.value.tags } };
    const aws = awsPolicies.get(arn);
    if (aws === undefined) throw noSuchEntity(`Policy ${arn} was not found.`);
    const uses = await countUses(iam.directory, account);
    return { Policy: { ...showAwsPolicy(aws), ...uses(arn), Tags: [] } };
  },
);

/** AWS managed policies have no row with usage counts, so compute all counts in one pass over the entities. */
async function countUses(directory: Directory, account: AccountId) {
  const [attachments, boundaries] = [new Map<string, number>(), new Map<string, number>()];
  const count = (uses: Map<string, number>, reference: string) =>
    uses.set(reference, (uses.get(reference) ?? 0) + 1);
  for await (const { attached, boundary } of holders(directory, account, '/')) {
    for (const reference of attached) count(attachments, reference);
    if (boundary !== null) count(boundaries, boundary);
  }
  return (arn: string) => ({
    AttachmentCount: attachments.get(arn) ?? 0,
    PermissionsBoundaryUsageCount: boundaries.get(arn) ?? 0,
  });
}

/** Returns the AWS managed policies that the account has attached or uses as boundaries, with their documents. */
export async function usedAwsPolicies(directory: Directory, account: AccountId) {
  const uses = await countUses(directory, account);
  return [...awsPolicies.values()]
    .map((aws) => ({
      ...showAwsPolicy(aws),
      ...uses(aws.arn),
      PolicyVersionList: [showAwsVersion(aws, true)],
    }))
    .filter((shown) => shown.AttachmentCount + shown.PermissionsBoundaryUsageCount > 0);
}

interface PolicyHolder {
  readonly kind: 'Group' | 'Role' | 'User';
  readonly id: string;
  readonly name: string;
  readonly attached: readonly string[];
  readonly boundary: string | null;
}

/** Returns the entities that can have managed policies, in the order in which ListEntitiesForPolicy pages. */
async function* holders(
  directory: Directory,
  account: AccountId,
  path: string,
): AsyncGenerator<PolicyHolder> {
  for await (const { value } of directory.list(account, 'group', { path }))
    yield { kind: 'Group', boundary: null, ...value };
  for await (const { value } of directory.list(account, 'role', { path })) yield { kind: 'Role', ...value };
  for await (const { value } of directory.list(account, 'user', { path })) yield { kind: 'User', ...value };
}

export const listEntitiesForPolicy = onPolicy<ListEntitiesForPolicyRequest, ListEntitiesForPolicyResponse>(
  async (input, { reference }, { account }, { directory }) => {
    const { PathPrefix = '/', EntityFilter, PolicyUsageFilter } = input;
    const found: PolicyHolder[] = [];
    for await (const each of holders(directory, account, PathPrefix)) {
      const attached = PolicyUsageFilter !== 'PermissionsBoundary' && each.attached.includes(reference);
      const limited = PolicyUsageFilter !== 'PermissionsPolicy' && each.boundary === reference;
      if ((attached || limited) && (EntityFilter === undefined || EntityFilter === each.kind))
        found.push(each);
    }
    const { items, ...page } = await pageOfList(input, found, ({ kind, name }) => `${kind}/${name}`);
    const entitiesOf = (wanted: PolicyHolder['kind']) =>
      items
        .filter(({ kind }) => kind === wanted)
        .map(({ name, id }) => ({ [`${wanted}Name`]: name, [`${wanted}Id`]: id }));
    return {
      PolicyGroups: entitiesOf('Group'),
      PolicyRoles: entitiesOf('Role'),
      PolicyUsers: entitiesOf('User'),
      ...page,
    };
  },
);

export const listPolicies = onAccount<ListPoliciesRequest, ListPoliciesResponse>(
  true,
  async (input, { account }, { directory }) => {
    const { Scope = 'All', OnlyAttached = false, PathPrefix = '/', PolicyUsageFilter } = input;
    const isUsed = ({ AttachmentCount = 0, PermissionsBoundaryUsageCount = 0 }): boolean => {
      if (PolicyUsageFilter === 'PermissionsBoundary') return PermissionsBoundaryUsageCount > 0;
      return (!OnlyAttached && PolicyUsageFilter === undefined) || AttachmentCount > 0;
    };
    const policies = [];
    if (Scope !== 'AWS')
      for await (const { value } of directory.list(account, 'policy', { path: PathPrefix }))
        policies.push(showPolicy(value));
    if (Scope !== 'Local') {
      const uses = await countUses(directory, account);
      for (const aws of awsPolicies.values())
        if (aws.path.startsWith(PathPrefix)) policies.push({ ...showAwsPolicy(aws), ...uses(aws.arn) });
    }
    // Lists leave out tags and descriptions (IAM API reference, "ListPolicies").
    const shown = policies
      .filter(isUsed)
      .map((policy) => ({ ...policy, Tags: undefined, Description: undefined }));
    const { items, ...page } = await pageOfList(input, shown, ({ PolicyName, Arn }) =>
      policyKey(PolicyName, Arn),
    );
    return { Policies: items, ...page };
  },
);

export const deletePolicy = onCustomerPolicy<DeletePolicyRequest, void>(
  async (_input, policy, call, { directory }) => {
    const { attachments, boundaries, versions } = policy.value;
    if (attachments + boundaries > 0) throw deleteConflict('Cannot delete a policy attached to entities.');
    if (versions.length > 1)
      throw deleteConflict(
        'This policy has more than one version. Before you delete a policy, you must delete the policy’s versions. The default version is deleted with the policy.',
      );
    await call.commit(await directory.delete('policy', policy));
  },
);

export const createPolicyVersion = onCustomerPolicy<CreatePolicyVersionRequest, CreatePolicyVersionResponse>(
  async ({ PolicyDocument: document, SetAsDefault = false }, policy, call, { directory }) => {
    const { versions, nextVersion, defaultVersion } = policy.value;
    requireIdentityPolicy(document, 'managed', limits.managedPolicy);
    if (versions.length >= limits.policyVersions)
      throw limitExceeded(
        `A managed policy can have up to ${limits.policyVersions} versions. Before you create a new version, you must delete an existing version.`,
      );
    const version = { id: `v${nextVersion}`, document, created: call.time };
    const changes: Partial<ManagedPolicy> = {
      versions: [...versions, version],
      nextVersion: nextVersion + 1,
      updated: call.time,
      defaultVersion: SetAsDefault ? version.id : defaultVersion,
    };
    await call.commit(await directory.change('policy', policy, changes));
    return { PolicyVersion: showVersion({ ...policy.value, ...changes }, version, false) };
  },
);

function requireVersion({ versions }: ManagedPolicy, id: string) {
  const version = versions.find((each) => each.id === id);
  if (version === undefined) throw noSuchEntity(`Policy version ${id} does not exist.`);
  return version;
}

export const getPolicyVersion = onPolicy<GetPolicyVersionRequest, GetPolicyVersionResponse>(
  async ({ VersionId }, { stored, arn }) => {
    if (stored !== undefined)
      return { PolicyVersion: showVersion(stored.value, requireVersion(stored.value, VersionId), true) };
    const aws = awsPolicies.get(arn);
    if (aws?.version !== VersionId)
      throw noSuchEntity(`Policy ${arn} version ${VersionId} does not exist or is not attachable.`);
    return { PolicyVersion: showAwsVersion(aws, true) };
  },
);

const showAwsVersion = (aws: AwsPolicy, withDocument: boolean) => ({
  Document: withDocument ? encodeDocument(aws.document) : undefined,
  VersionId: aws.version,
  IsDefaultVersion: true,
  CreateDate: aws.updated,
});

export const listPolicyVersions = onPolicy<ListPolicyVersionsRequest, ListPolicyVersionsResponse>(
  async (input, { stored, arn }) => {
    const aws = awsPolicies.get(arn);
    const versions = stored
      ? stored.value.versions.toReversed().map((version) => showVersion(stored.value, version, false))
      : aws
        ? [showAwsVersion(aws, false)]
        : [];
    // Sort newest first. The sort key assumes that version numbers have at most five digits.
    const { items, ...page } = await pageOfList(input, versions, ({ VersionId = '' }) =>
      String(99_999 - Number(VersionId.slice(1))).padStart(5, '0'),
    );
    return { Versions: items, ...page };
  },
);

export const setDefaultPolicyVersion = onCustomerPolicy<SetDefaultPolicyVersionRequest, void>(
  async ({ VersionId }, policy, call, { directory }) => {
    const { id: defaultVersion } = requireVersion(policy.value, VersionId);
    await call.commit(await directory.change('policy', policy, { defaultVersion, updated: call.time }));
  },
);

export const deletePolicyVersion = onCustomerPolicy<DeletePolicyVersionRequest, void>(
  async ({ VersionId }, policy, call, { directory }) => {
    const { id } = requireVersion(policy.value, VersionId);
    if (id === policy.value.defaultVersion)
      throw deleteConflict('Cannot delete the default version of a policy.');
    const versions = policy.value.versions.filter((version) => version.id !== id);
    await call.commit(await directory.change('policy', policy, { versions, updated: call.time }));
  },
);
