/**
 * The tag operations for volumes and snapshots: CreateTags, DeleteTags and DescribeTags (EC2 API reference).
 * A call changes all of its resources or none.
 */

import type { DeleteTagsRequest } from '@lockholm/base/aws/shapes/ec2';
import { ServiceError } from '@lockholm/base/errors';
import type { Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Resolver } from '@lockholm/platform/service/operation';
import { type Ec2, operation } from '../dependencies.ts';
import { missingParameter } from '../errors.ts';
import { type ImageRecord, snapshotTable, type Tag, volumeTable } from '../model/rows.ts';
import { mergeTags, validTags } from '../model/tags.ts';
import { onRegion, snapshotTarget, volumeTarget } from '../requests/condition-keys.ts';
import { findOwnSnapshot, findVolume, isWellFormed, resourceOf } from '../resources.ts';
import { distinctIds, listPage, scanAfter } from './shared/paging.ts';

/** AWS accepts 1000 resources, but here all ARNs must fit in one audit event. */
const MAX_RESOURCES = 150;

/** The records of the volumes and snapshots that a call names. */
type Images = readonly Stored<ImageRecord>[];

const onResources: Resolver<DeleteTagsRequest, Images, Ec2> = async (
  { Resources, Tags },
  call,
  { rows },
  action,
) => {
  if (Resources.length === 0) throw missingParameter('ResourceId');
  const named = await Array.fromAsync(distinctIds(Resources, MAX_RESOURCES), async (id) => {
    const isVolume = isWellFormed('vol', id);
    if (!isVolume && !isWellFormed('snap', id))
      throw new ServiceError('InvalidID', `The ID '${id}' is not a volume's or a snapshot's.`);
    const volume = isVolume ? await findVolume(rows, call, id) : undefined;
    const snapshot = isVolume ? undefined : await findOwnSnapshot(rows, call, id);
    const found = volume ?? snapshot;
    // DeleteTags without tags removes all of them, so policies see all of their keys.
    const request = Tags ? { added: Tags } : { removed: found?.value.tags.map(({ Key }) => Key) };
    const target = isVolume
      ? volumeTarget(action, call, id, volume?.value, request)
      : snapshotTarget(action, call, id, snapshot?.value, request);
    return { id, found, target };
  });
  return {
    resolved: () => named.map(({ id, found }) => resourceOf(id).require(found, id)),
    targets: named.map(({ target }) => target),
  };
};

const retag = (images: Images, change: (tags: readonly Tag[]) => readonly Tag[]) =>
  joinChanges(
    images.map((found) =>
      resourceOf(found.value.id).table.update(found, { ...found.value, tags: change(found.value.tags) }),
    ),
  );

const changing = { on: onResources, accepts: 'all', audit: ['Resources', 'Tags'], readOnly: false } as const;

export const createTags = operation('CreateTags', {
  ...changing,
  run({ Tags }, call, images) {
    const added = validTags(Tags);
    return call.commit(retag(images, (tags) => mergeTags(tags, added)));
  },
});

export const deleteTags = operation('DeleteTags', {
  ...changing,
  run({ Tags }, call, images) {
    const values = Tags && new Map(Tags.map(({ Key, Value }) => [Key, Value]));
    const isRemoved = ({ Key, Value }: Tag) =>
      !values || (values.has(Key) && (values.get(Key) ?? Value) === Value);
    return call.commit(retag(images, (tags) => tags.filter((tag) => !isRemoved(tag))));
  },
});

export const describeTags = operation('DescribeTags', {
  on: onRegion,
  accepts: 'all',
  audit: ['Filters'],
  readOnly: true,
  async run(input, call, _found, { rows }) {
    const scan = async (after: string) =>
      [
        ...(await scanAfter(rows, snapshotTable, call, after)),
        ...(await scanAfter(rows, volumeTable, call, after)),
      ].map(({ value }) => value);
    const tagsOf = ({ id, tags }: ImageRecord) =>
      tags.map((tag) => ({ ...tag, ResourceId: id, ResourceType: resourceOf(id).table.name }));
    const { items, NextToken } = await listPage(input, call, { scan }, tagsOf, {
      key: (tag) => tag.Key,
      value: (tag) => tag.Value,
      'resource-id': (tag) => tag.ResourceId,
      'resource-type': (tag) => tag.ResourceType,
      'tag:': (tag, key) => (tag.Key === key ? tag.Value : undefined),
    });
    return { Tags: items, NextToken };
  },
});
