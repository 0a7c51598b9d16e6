/** Updates the rows of volumes and snapshots at the first start after a restore (finish.ts). */

import { listDisks, replaceHost, scheduleFor } from '@lockholm/ebs';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import type { VolumeError } from '@lockholm/keys/volume-host/errors';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { listCaptures } from '../volumes/capture.ts';
import { IntactRows } from '../volumes/intact-rows.ts';
import { reconcileDiskRows } from '../volumes/restore.ts';
import type { PendingRestore } from './pending-restore.ts';

/** Returns the changes that make the database agree with the volumes and snapshots that were restored. */
export async function settleVolumes(
  rows: Rows,
  host: VolumeClient,
  now: number,
): Promise<readonly RowsChange[]> {
  const exists = (id: string): Promise<boolean> =>
    host.call('describe', { id }).then(
      () => true,
      (error: VolumeError) => (error.code === 'not-found' ? false : Promise.reject(error)),
    );
  return [await replaceHost(rows, '', now), ...(await reconcileDiskRows(rows, exists, now))];
}

/**
 * Like `settleVolumes`, for a high-availability cluster. It does not call the host, because keys must be
 * restorable even while the host is down or serves another database.
 */
export async function settleHostedVolumes(
  rows: Rows,
  { volumeHost, newestPoint, isCopy }: PendingRestore,
  now: number,
): Promise<readonly RowsChange[]> {
  const intact = new IntactRows(rows);
  const complete = (await listDisks(intact)).filter(({ hasContent }) => hasContent);
  // After a rollback, or since an off-site copy was made, the earlier host may have dropped any capture.
  const kept = [...complete, ...(newestPoint === null || isCopy ? [] : await listCaptures(intact))];
  const images = new Set(volumeHost?.images ?? kept.map(({ id }) => id));
  return [
    ...(volumeHost
      ? [await replaceHost(rows, volumeHost.id, now)]
      : complete.map((disk) => scheduleFor('check-image', disk, now))),
    ...(await reconcileDiskRows(rows, async (id) => images.has(id), now)),
  ];
}
