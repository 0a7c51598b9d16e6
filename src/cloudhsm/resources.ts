/**
 * Defines clusters and backups as resource types, which is how the request pipeline loads them, reads their
 * tags and policies, and authorizes calls on them.
 */

import type { Target } from '@lockholm/base/aws/call';
import type { Tag } from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { AccountId } from '@lockholm/base/ids';
import { tagCondition } from '@lockholm/platform/auth/tag-conditions';
import type { Resolver } from '@lockholm/platform/service/operation';
import { existing, noResource } from '@lockholm/platform/service/resolvers';
import { type ResourceType, regionalResource, type TagAccess } from '@lockholm/platform/service/resource';
import type { CloudHsm } from './dependencies.ts';
import { invalidRequest } from './errors.ts';
import { tagsOf } from './lifecycle/describe.ts';
import { hsmBackupTable, type StoredBackup } from './model/backup.ts';
import { requireBackup } from './model/backup-lookup.ts';
import { clusterTable } from './model/cluster.ts';
import { requireCluster } from './model/cluster-lookup.ts';
import { backupArn, clusterArn } from './model/ids.ts';
import type { Tagged } from './model/tags.ts';

const tagging: Omit<TagAccess<object>, 'of'> = {
  action: 'cloudhsm:TagResource',
  tag: (ResourceId, TagList) => ['TagResource', { ResourceId, TagList }],
  untag: (ResourceId, TagKeyList) => ['UntagResource', { ResourceId, TagKeyList }],
};

/** Explains why a legal order cannot obtain the keys in a cluster or a backup. */
const disclosure = {
  withheld:
    'Keys in an HSM are used only by its users, and orders never use a login. The custody report shows who can reach the HSMs.',
  isImpossible: true,
} as const;

export const clusterResource = regionalResource({
  type: 'cloudhsm:cluster',
  table: clusterTable,
  arn: clusterArn,
  require: requireCluster,
  tags: { ...tagging, of: (cluster) => (cluster.state === 'DELETED' ? [] : tagsOf(cluster)) },
  policy: 'none',
  encryptedUnder: 'none',
  disclosure,
});

export const backupResource = regionalResource({
  type: 'cloudhsm:backup',
  table: hsmBackupTable,
  arn: backupArn,
  require: requireBackup,
  tags: { ...tagging, of: ({ state, tags }) => (state === 'DELETED' ? [] : tags) },
  policy: { of: ({ state, policy }) => (state === 'DELETED' ? undefined : policy?.document) },
  encryptedUnder: 'none',
  disclosure,
});

/**
 * Resolves the backup that ResourceArn names, for the operations on its resource policy. A resource policy
 * cannot allow these operations, so other accounts are always refused.
 */
export const policyOwner: Resolver<
  { readonly ResourceArn?: string | undefined },
  StoredBackup,
  CloudHsm
> = async ({ ResourceArn }, ...rest) => {
  if (ResourceArn?.includes(':backup/'))
    return existing(backupResource, 'ResourceArn')({ ResourceArn }, ...rest);
  const { targets } = await noResource({}, ...rest);
  const resolved = (): never => {
    throw invalidRequest('ResourceArn must be the ARN of a backup: no other resource has a policy.');
  };
  return { targets, resolved };
};

/** Resolves the cluster or backup that ResourceId names. */
export const clusterOrBackup: Resolver<{ readonly ResourceId: string }, Tagged, CloudHsm> = async (
  input,
  ...rest
) => {
  const kind = input.ResourceId.startsWith('cluster-') ? 'cluster' : 'backup';
  const type: ResourceType<object> = kind === 'cluster' ? clusterResource : backupResource;
  const { targets, resolved } = await existing(type, 'ResourceId')(input, ...rest);
  return { targets, resolved: () => ({ kind, stored: resolved() }) as Tagged };
};

/** Returns the permission that the creation of a cluster or backup needs in addition if it has tags. */
export function taggingTargets(
  resource: string,
  account: AccountId,
  tags: readonly Tag[],
): readonly Target[] {
  const conditions = (key: string) => tagCondition(key, { resource: tags, added: tags, removed: undefined });
  return tags.length === 0 ? [] : [{ action: 'cloudhsm:TagResource', resource, account, conditions }];
}
