/**
 * Defines volumes and snapshots as resource types, with their ids, ARNs, tags and sharing policy, and looks
 * up their rows.
 */

import { randomBytes } from '@lockholm/base/crypto/random';
import { ServiceError } from '@lockholm/base/errors';
import { type AccountRegion, accountRegionPrefix } from '@lockholm/base/ids';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import type { Table } from '@lockholm/platform/database/table';
import { type ResourceType, regionalResource } from '@lockholm/platform/service/resource';
import {
  type ImageRecord,
  type SnapshotRecord,
  shareTable,
  snapshotTable,
  volumeTable,
} from './model/rows.ts';
import { disclosure } from './operator/disclosure.ts';

export const newId = (prefix: string): string => `${prefix}-0${randomBytes(8).toString('hex')}`;
/** Returns whether the id has the prefix and then 8 or 17 hexadecimal digits. */
export const isWellFormed = (prefix: string, id: string): boolean =>
  /^([a-z]+)-[0-9a-f]{8}(?:[0-9a-f]{9})?$/.exec(id)?.[1] === prefix;
export const rowId = (scope: AccountRegion, name: string): string => accountRegionPrefix(scope) + name;

/** Defines the parts that the volume and snapshot resource types share. */
const imageResource = <Row extends ImageRecord>(
  noun: string,
  prefix: string,
  table: Table<Row>,
  own: Pick<ResourceType<Row>, 'arn' | 'policy'>,
) =>
  regionalResource<Row>({
    ...own,
    type: `ec2:${table.name}`,
    table,
    require(found, id) {
      if (found !== undefined) return found;
      throw isWellFormed(prefix, id)
        ? new ServiceError(`Invalid${noun}.NotFound`, `The ${table.name} '${id}' does not exist.`)
        : new ServiceError(`Invalid${noun}ID.Malformed`, `Invalid id: "${id}" (expecting "${prefix}-...")`);
    },
    tags: {
      action: 'ec2:CreateTags',
      of: ({ tags }) => tags,
      tag: (id, Tags) => ['CreateTags', { Resources: [id], Tags }],
      untag: (id, keys) => ['DeleteTags', { Resources: [id], Tags: keys.map((Key) => ({ Key })) }],
    },
    encryptedUnder: {
      of: ({ dataKey, copy }) => [dataKey, copy?.sourceKey].filter((key) => key !== undefined),
    },
    disclosure,
  });

export const volumeResource = imageResource('Volume', 'vol', volumeTable, {
  arn: ({ account, region }, id) => `arn:aws:ec2:${region}:${account}:volume/${id}`,
  policy: 'none',
});

export const snapshotResource = imageResource('Snapshot', 'snap', snapshotTable, {
  arn: ({ region }, id) => `arn:aws:ec2:${region}::snapshot/${id}`,
  policy: { of: sharingPolicy },
});

/** Expresses sharing as a resource policy, so that the usual rules for access across accounts apply. */
export function sharingPolicy({ sharedWith }: SnapshotRecord): string | undefined {
  if (sharedWith.length === 0) return undefined;
  const Action = [
    'ec2:CreateVolume',
    'ec2:CopySnapshot',
    'ebs:GetSnapshotBlock',
    'ebs:ListSnapshotBlocks',
    'ebs:ListChangedBlocks',
  ];
  const Principal = { AWS: sharedWith.map((account) => `arn:aws:iam::${account}:root`) };
  return JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Sid: 'createVolumePermission', Effect: 'Allow', Principal, Action, Resource: '*' }],
  });
}

export const findVolume = (rows: Rows, { account, region }: AccountRegion, name: string) =>
  volumeResource.find(rows, { account, region, name });
export const findOwnSnapshot = (rows: Rows, { account, region }: AccountRegion, name: string) =>
  snapshotResource.find(rows, { account, region, name });

/** Finds a snapshot that the account owns, or that is shared with it. */
export async function findSnapshot(
  rows: Rows,
  scope: AccountRegion,
  id: string,
): Promise<Stored<SnapshotRecord> | undefined> {
  if (!isWellFormed('snap', id)) return undefined;
  const own = await findOwnSnapshot(rows, scope, id);
  if (own !== undefined) return own;
  const share = await rows.get(shareTable, rowId(scope, id));
  return share && findOwnSnapshot(rows, { account: share.value.owner, region: scope.region }, id);
}

export const resourceOf = (id: string) =>
  (id.startsWith('snap-') ? snapshotResource : volumeResource) as ResourceType<ImageRecord>;
export const arnOf = (image: AccountRegion & { readonly id: string }): string =>
  resourceOf(image.id).arn(image, image.id);
