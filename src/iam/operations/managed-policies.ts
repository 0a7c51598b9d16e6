/**
 * The IAM operations on managed policies and their versions (IAM API reference).
 *
 * A customer managed policy is one row, with all its versions and with counts of the entities that use it.
 * Deleting a policy that is in use would silently drop its Deny statements, so DeletePolicy refuses until
 * those counts are zero. AWS managed policies are built in: they have no row, and are read-only.
 */

import { hash } from 'node:crypto';
import { ServiceError } from '@lockholm/base/errors';
import { type AccountId, assertDefined } from '@lockholm/base/ids';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import type {
  Group,
  ManagedPolicy,
  Role,
  StoredEntity,
  User,
} from '@lockholm/platform/auth/directory/entity';
import { deleteConflict, limitExceeded, noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import { type AwsPolicy, awsPolicies } from '@lockholm/platform/auth/directory/managed-policies';
import { type FoundPolicy, requirePolicy } from '@lockholm/platform/auth/directory/policy-reference';
import { requireIdentityPolicy } from '../model/identity-policy.ts';
import { limits, requireValidTags } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { type EntityResolver, newEntity, wholeAccount } from '../requests/resolvers.ts';
import { pageOfList, pageOfSections, policyKey } from './shared/paging.ts';
import { encodeDocument, showPolicy, showVersion } from './shared/responses.ts';

interface NamesPolicy {
  readonly PolicyArn: string;
}

/** The resolver for an operation that reads the managed policy in `PolicyArn`. */
export const anyPolicy: EntityResolver<NamesPolicy, FoundPolicy> = {
  resource: ({ PolicyArn }) => PolicyArn,
  find: ({ PolicyArn }, { account }, { directory }) => requirePolicy(directory, account, PolicyArn),
};

/** Returns the resolver for an operation that changes or tags a policy. It refuses AWS managed policies. */
export const customerPolicyTo = (
  done: 'changed' | 'tagged',
): EntityResolver<NamesPolicy, StoredEntity<'policy'>> => ({
  resource: anyPolicy.resource,
  async find(input, call, iam) {
    const { stored, arn } = await anyPolicy.find(input, call, iam);
    if (stored === undefined)
      throw new ServiceError(
        'AccessDeniedException',
        `Policy ${arn} is managed by AWS and cannot be ${done}.`,
      );
    return stored;
  },
});
const customerPolicy = customerPolicyTo('changed');

export const createPolicy = operation('CreatePolicy', {
  on: newEntity('policy', 'PolicyName'),
  readOnly: false,
  async run(input, call, _found, { directory }) {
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
});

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

export const getPolicy = operation('GetPolicy', {
  on: anyPolicy,
  readOnly: true,
  async run(_input, { account }, { arn, stored }, iam) {
    // Unlike the other operations, GetPolicy returns an empty tag list instead of omitting it.
    if (stored !== undefined) return { Policy: { ...showPolicy(stored.value), Tags: stored.value.tags } };
    const aws = assertDefined(awsPolicies.get(arn), 'AWS managed policy');
    const uses = await countUses(iam.directory, account);
    return { Policy: { ...showAwsPolicy(aws), ...uses(arn), Tags: [] } };
  },
});

/**
 * Returns a function that gives the usage counts of an AWS managed policy. Those policies have no row with
 * counts, so all counts are computed in one pass over the account's entities.
 */
async function countUses(directory: Directory, account: AccountId) {
  const attachments = new Map<string, number>();
  const boundaries = new Map<string, number>();
  function count(uses: Map<string, number>, reference: string | null): void {
    if (reference !== null && awsPolicies.has(reference)) uses.set(reference, (uses.get(reference) ?? 0) + 1);
  }
  for (const [, kind] of HOLDERS)
    for await (const { value } of directory.list(account, kind)) {
      for (const reference of value.attached) count(attachments, reference);
      count(boundaries, boundaryOf(value));
    }
  return (arn: string) => ({
    AttachmentCount: attachments.get(arn) ?? 0,
    PermissionsBoundaryUsageCount: boundaries.get(arn) ?? 0,
  });
}

/**
 * Returns the AWS managed policies that the account has attached or uses as boundaries, with their documents.
 */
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

/** The kinds of entities that can have managed policies, with their names in the API, in paging order. */
const HOLDERS = [
  ['Group', 'group'],
  ['Role', 'role'],
  ['User', 'user'],
] as const;

const boundaryOf = (holder: Group | Role | User): string | null =>
  'boundary' in holder ? holder.boundary : null;

export const listEntitiesForPolicy = operation('ListEntitiesForPolicy', {
  on: anyPolicy,
  readOnly: true,
  async run(input, { account }, { reference }, { directory }) {
    const { PathPrefix: path, EntityFilter, PolicyUsageFilter } = input;
    async function* listHolders(kind: 'group' | 'role' | 'user', after: string | undefined) {
      for await (const { value } of directory.list(account, kind, { path, after })) {
        const attached = PolicyUsageFilter !== 'PermissionsBoundary' && value.attached.includes(reference);
        const limited = PolicyUsageFilter !== 'PermissionsPolicy' && boundaryOf(value) === reference;
        if (attached || limited) yield { name: value.name, id: value.id };
      }
    }
    const { items, ...page } = await pageOfSections(
      input,
      HOLDERS.filter(([shown]) => shown === (EntityFilter ?? shown)).map(([shown, kind]) => [
        shown,
        (after) => listHolders(kind, after),
      ]),
    );
    const entitiesOf = (wanted: (typeof HOLDERS)[number][0]) =>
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
});

export const listPolicies = operation('ListPolicies', {
  on: wholeAccount,
  readOnly: true,
  async run(input, { account }, _found, { directory }) {
    const { Scope = 'All', OnlyAttached = false, PathPrefix = '/', PolicyUsageFilter } = input;
    const isUsed = ({ AttachmentCount = 0, PermissionsBoundaryUsageCount = 0 }): boolean => {
      if (PolicyUsageFilter === 'PermissionsBoundary') return PermissionsBoundaryUsageCount > 0;
      return (!OnlyAttached && PolicyUsageFilter === undefined) || AttachmentCount > 0;
    };
    async function* showPolicies() {
      if (Scope !== 'AWS')
        for await (const { value } of directory.list(account, 'policy', { path: PathPrefix })) {
          // Lists leave out tags and descriptions (IAM API reference, "ListPolicies").
          const shown = showPolicy({ ...value, tags: [], description: '' });
          if (isUsed(shown)) yield shown;
        }
      if (Scope === 'Local') return;
      const uses = await countUses(directory, account);
      for (const aws of awsPolicies.values())
        if (aws.path.startsWith(PathPrefix) && isUsed(uses(aws.arn)))
          yield { ...showAwsPolicy(aws), ...uses(aws.arn) };
    }
    const { items, ...page } = await pageOfList(input, showPolicies(), ({ PolicyName, Arn }) =>
      policyKey(PolicyName, Arn),
    );
    return { Policies: items, ...page };
  },
});

export const deletePolicy = operation('DeletePolicy', {
  on: customerPolicy,
  readOnly: false,
  async run(_input, call, policy, { directory }) {
    const { attachments, boundaries, versions } = policy.value;
    if (attachments + boundaries > 0) throw deleteConflict('Cannot delete a policy attached to entities.');
    if (versions.length > 1)
      throw deleteConflict(
        'This policy has more than one version. Before you delete a policy, you must delete the policy’s versions. The default version is deleted with the policy.',
      );
    await call.commit(await directory.delete('policy', policy));
  },
});

export const createPolicyVersion = operation('CreatePolicyVersion', {
  on: customerPolicy,
  readOnly: false,
  async run({ PolicyDocument: document, SetAsDefault = false }, call, policy, { directory }) {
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
});

function requireVersion({ versions }: ManagedPolicy, id: string) {
  const version = versions.find((each) => each.id === id);
  if (version === undefined) throw noSuchEntity(`Policy version ${id} does not exist.`);
  return version;
}

export const getPolicyVersion = operation('GetPolicyVersion', {
  on: anyPolicy,
  readOnly: true,
  async run({ VersionId }, _call, { stored, arn }) {
    if (stored !== undefined)
      return { PolicyVersion: showVersion(stored.value, requireVersion(stored.value, VersionId), true) };
    const aws = awsPolicies.get(arn);
    if (aws?.version !== VersionId)
      throw noSuchEntity(`Policy ${arn} version ${VersionId} does not exist or is not attachable.`);
    return { PolicyVersion: showAwsVersion(aws, true) };
  },
});

const showAwsVersion = (aws: AwsPolicy, withDocument: boolean) => ({
  Document: withDocument ? encodeDocument(aws.document) : undefined,
  VersionId: aws.version,
  IsDefaultVersion: true,
  CreateDate: aws.updated,
});

export const listPolicyVersions = operation('ListPolicyVersions', {
  on: anyPolicy,
  readOnly: true,
  async run(input, _call, { stored, arn }) {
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
});

export const setDefaultPolicyVersion = operation('SetDefaultPolicyVersion', {
  on: customerPolicy,
  readOnly: false,
  async run({ VersionId }, call, policy, { directory }) {
    const { id: defaultVersion } = requireVersion(policy.value, VersionId);
    await call.commit(await directory.change('policy', policy, { defaultVersion, updated: call.time }));
  },
});

export const deletePolicyVersion = operation('DeletePolicyVersion', {
  on: customerPolicy,
  readOnly: false,
  async run({ VersionId }, call, policy, { directory }) {
    const { id } = requireVersion(policy.value, VersionId);
    if (id === policy.value.defaultVersion)
      throw deleteConflict('Cannot delete the default version of a policy.');
    const versions = policy.value.versions.filter((version) => version.id !== id);
    await call.commit(await directory.change('policy', policy, { versions, updated: call.time }));
  },
});
