/**
 * The background jobs of volumes and snapshots: removing unused images and grants, completing changes on the
 * volume host, copying blocks to an image with another key, and checking images after a restore.
 */

import { messageOf, ServiceError } from '@lockholm/base/errors';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { isProxyOutage } from '@lockholm/kms';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { joinChanges } from '@lockholm/platform/database/table';
import { handlersOf } from '@lockholm/platform/service/jobs';
import type { Ec2 } from '../dependencies.ts';
import { accountsBehind, openKey, retireGrants } from '../model/data-keys.ts';
import { writerOf } from '../model/disk-usage.ts';
import { type ImageRecord, requestTable } from '../model/rows.ts';
import { arnOf, resourceOf, rowId } from '../resources.ts';
import {
  imagesAndGrantsOf,
  type ResourceRef,
  scheduleFor,
  scheduleRemoval,
  sourceImageOf,
  type VolumeJobs,
} from './cleanup.ts';
import { settleRestoredDisk } from './disks.ts';

/** A copy records its progress this often, and lets other jobs run. */
const SLICE_MS = 10_000;
/** How often a copy checks whether the suspended owner of one of its keys was resumed. */
const SUSPENDED_RETRY_MS = 60_000;

/**
 * Returns the job handlers. No job is marked `destructive`, which would delay it while the clock is in doubt,
 * because none removes anything that a volume or snapshot still needs. Jobs that wait for the volume host run
 * one at a time (`isSerial`). Otherwise a tenant's copies could occupy the whole job runner and delay the
 * deletion of keys.
 */
export const volumeJobs = (ec2: Ec2) =>
  handlersOf<VolumeJobs>({
    'release-images': {
      destructive: false,
      isSerial: true,
      async run({ images, grants }) {
        await retireGrants(ec2, grants);
        for (const id of images) await ec2.volumeHost.call('remove', { id });
      },
    },
    'settle-volume': { destructive: false, isSerial: true, run: (volume) => ec2.attachments.settle(volume) },
    'forget-volume-request': {
      destructive: false,
      async run(request) {
        const found = await ec2.rows.get(requestTable, rowId(request, request.id));
        if (found) await ec2.rows.commit(requestTable.delete(found));
      },
    },
    'copy-image': { destructive: false, isSerial: true, run: (image) => continueCopy(ec2, image) },
    'check-image': { destructive: false, isSerial: true, run: (image) => checkImage(ec2, image) },
  });

/**
 * Puts a volume or snapshot into the `error` state if its image is missing. A restore schedules this job when
 * it cannot check the image itself, because it kept the existing volume host or the row is damaged.
 */
async function checkImage({ rows, clock, volumeHost }: Ec2, name: ResourceRef): Promise<void> {
  const isMissing = await volumeHost.call('describe', { id: name.id }).then(
    () => false,
    (error: VolumeError) =>
      error.code === 'unavailable' ? Promise.reject(error) : error.code === 'not-found',
  );
  if (!isMissing) return;
  const { table } = resourceOf(name.id);
  await retryConflicts(async () => {
    const found = await rows.get(table, rowId(name, name.id));
    if (found?.value.state === 'ready')
      await rows.commit(settleRestoredDisk(table.as(), found, true, clock.now()));
  });
}

/** The index of the next block to copy, or the final state if the copy has ended. */
type Outcome = { readonly next: number } | Pick<ImageRecord, 'state' | 'stateMessage'>;

/** Copies blocks for a limited time, and then either schedules the next run or finishes the copy. */
async function continueCopy(ec2: Ec2, name: ResourceRef): Promise<void> {
  const { rows, clock } = ec2;
  const { table } = resourceOf(name.id);
  const read = () => rows.get(table, rowId(name, name.id));
  const before = (await read())?.value;
  if (before?.copy === undefined) return;
  // Wait instead of failing, because the copy may be all that is left of a deleted source.
  if (accountsBehind(before).some(ec2.backup.isSuspendedByOperator))
    return rows.commit(scheduleFor('copy-image', name, clock.now() + SUSPENDED_RETRY_MS));
  const outcome = await copySlice(ec2, before, before.copy).catch(failUnlessTransient);
  await retryConflicts(async () => {
    const found = await read();
    if (found === undefined) return;
    const { copy, ...image } = found.value;
    if (copy === undefined) return;
    if ('next' in outcome)
      return rows.commit(
        joinChanges(
          table.update(found, { ...image, copy: { ...copy, ...outcome } }),
          scheduleFor('copy-image', name, clock.now()),
        ),
      );
    const unused =
      outcome.state === 'error'
        ? imagesAndGrantsOf(found.value)
        : { images: [sourceImageOf(name.id)], grants: copy.grants };
    await rows.commit(
      joinChanges(table.update(found, { ...image, ...outcome }), scheduleRemoval(name, unused, clock.now())),
    );
  });
}

async function copySlice(
  ec2: Ec2,
  image: ImageRecord,
  copy: NonNullable<ImageRecord['copy']>,
): Promise<Outcome> {
  const { volumeHost } = ec2;
  const { id } = image;
  // A frozen (read-only) image means that an earlier run has finished the copy.
  if ((await volumeHost.call('describe', { id })).frozen) return { state: 'ready' };
  using sourceKey = await openKey(ec2, copy.sourceKey, arnOf(image));
  using targetKey = await openKey(ec2, image.dataKey, arnOf(image));
  const request = {
    source: sourceImageOf(id),
    sourceKey: sourceKey.bytes,
    target: id,
    targetKey: targetKey.bytes,
    writer: await writerOf(ec2, image.account),
  };
  const end = performance.now() + SLICE_MS;
  let next: number | undefined = copy.next;
  while (next !== undefined && performance.now() < end)
    ({ next } = await volumeHost.call('copyBlocks', { ...request, from: next }));
  if (next !== undefined) return { next };
  if (id.startsWith('snap-')) await volumeHost.call('freeze', { id });
  return { state: 'ready' };
}

function failUnlessTransient(error: unknown): Outcome {
  const isFinal =
    error instanceof ServiceError
      ? error.fault === 'client' && error.code !== 'ThrottlingException' && !isProxyOutage(error)
      : error instanceof VolumeError && ['full', 'over-share', 'not-found'].includes(error.code);
  if (!isFinal) throw error;
  return { state: 'error', stateMessage: messageOf(error) };
}
