/**
 * Presents volumes and snapshots as one type, `Disk`, for the custody report, backups and monitoring. Also
 * updates their rows after the server is restored from a backup.
 */

import { parseAccountId, parseRegion } from '@lockholm/base/ids';
import { isDamaged } from '@lockholm/platform/database/damage';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAll, scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { joinChanges, type Table } from '@lockholm/platform/database/table';
import { parseResourceArn } from '@lockholm/platform/service/resource';
import {
  type Attachment,
  GIB,
  type ImageRecord,
  type SnapshotRecord,
  snapshotTable,
  type VolumeRecord,
  volumeTable,
} from '../model/rows.ts';
import { arnOf, isWellFormed, resourceOf, rowId, volumeResource } from '../resources.ts';
import { imagesAndGrantsOf, type ResourceRef, scheduleFor, scheduleRemoval } from './cleanup.ts';
import { markForDetaching } from './detach-marks.ts';

export interface Disk
  extends Pick<
    ImageRecord,
    'id' | 'account' | 'region' | 'pool' | 'created' | 'dataKey' | 'copy' | 'earlier'
  > {
  readonly kind: 'volume' | 'snapshot';
  readonly arn: string;
  /** The version of its database row. */
  readonly version: number;
  /** In bytes. */
  readonly size: number;
  readonly hasContent: boolean;
  readonly isPending: boolean;
  readonly sharedWith: readonly string[];
  /** Absent for a snapshot. */
  readonly zone?: string | undefined;
  readonly attachment?: Attachment | undefined;
  /** The snapshot from which a volume was created, or the volume of which a snapshot was taken. */
  readonly snapshotId?: string | undefined;
  readonly volumeId?: string | undefined;
}

/** The record of a volume or of a snapshot. */
type VolumeOrSnapshot = ImageRecord & Partial<VolumeRecord & SnapshotRecord>;
const tables = [volumeTable.as<VolumeOrSnapshot>(), snapshotTable.as<VolumeOrSnapshot>()];

const diskOf = ({ value: { tags: _, ...row }, version }: Stored<VolumeOrSnapshot>): Disk => ({
  sharedWith: [],
  ...row,
  version,
  kind: row.id.startsWith('snap-') ? 'snapshot' : 'volume',
  arn: arnOf(row),
  size: row.size * GIB,
  hasContent: row.state === 'ready',
  isPending: row.state === 'pending',
});

/** Returns the volumes and snapshots whose row ids begin with `prefix`. */
export async function listDisks(rows: Pick<Rows, 'scan'>, prefix = ''): Promise<readonly Disk[]> {
  const found: Disk[] = [];
  for (const table of tables) for await (const row of scanAll(rows, table, prefix)) found.push(diskOf(row));
  return found;
}

/**
 * Finds a volume or snapshot by its id, its ARN or `ACCOUNT/REGION/ID`. A name without an account requires a
 * scan of all disks.
 */
export async function findDisk(rows: Rows, name: string): Promise<Disk | undefined> {
  const id = name.slice(name.lastIndexOf('/') + 1);
  if (!isWellFormed('vol', id) && !isWellFormed('snap', id)) return undefined;
  const at = parseResourceArn(volumeResource, name);
  if (at === undefined && !/^[0-9]/.test(name))
    return (await listDisks(rows)).find((disk) => disk.id === name || disk.arn === name);
  const found = await rows.get(resourceOf(id).table, at ? rowId(at, id) : name);
  return found && diskOf(found);
}

/**
 * Yields the changes to make after a restore. A disk whose image is missing enters the `error` state. Volumes
 * are detached, because a client that reconnected would write to an older file system.
 */
export async function* settleRestoredDisks(
  rows: Rows,
  hasImage: (id: string) => Promise<boolean>,
  now: number,
): AsyncGenerator<RowsChange> {
  for (const table of tables)
    for await (const row of scanAllPastDamage(rows, table, '')) {
      if (isDamaged(row)) {
        yield* settleDamagedDisk(rows, row.id, hasImage, now);
        continue;
      }
      const isLost = row.value.state !== 'error' && !(await hasImage(row.value.id));
      if (isLost || row.value.attachment) yield settleRestoredDisk(table, row, isLost, now);
    }
}

/** Yields the changes for a restored disk whose row is damaged, and so cannot be updated yet. */
async function* settleDamagedDisk(
  rows: Rows,
  id: string,
  hasImage: (id: string) => Promise<boolean>,
  now: number,
): AsyncGenerator<RowsChange> {
  const disk = parseRowId(id);
  if (disk === undefined) return;
  if (isWellFormed('vol', disk.id)) yield await markForDetaching(rows, disk, now);
  // A job sets the `error` state. It fails, and is retried, until the row is repaired.
  if (!(await hasImage(disk.id))) yield scheduleFor('check-image', disk, now);
}

/** Parses a row id. Returns undefined if the id itself is damaged. */
function parseRowId(row: string): ResourceRef | undefined {
  const [first = '', second = '', id = ''] = row.split('/');
  const [account, region] = [parseAccountId(first), parseRegion(second)];
  if (account === undefined || region === undefined) return undefined;
  const isValid =
    (isWellFormed('vol', id) || isWellFormed('snap', id)) && rowId({ account, region }, id) === row;
  return isValid ? { account, region, id } : undefined;
}

/** Returns the change that detaches one restored disk, and sets the `error` state if its content `isLost`. */
export function settleRestoredDisk(
  table: Table<VolumeOrSnapshot>,
  row: Stored<VolumeOrSnapshot>,
  isLost: boolean,
  now: number,
): RowsChange {
  const { copy: _, attachment, ...image } = row.value;
  return joinChanges(
    table.update(row, {
      ...image,
      ...(isLost && {
        state: 'error',
        stateMessage: 'This content was lost with a machine, and is not in the backup.',
      }),
      ...(attachment && { attachment: { ...attachment, state: 'detaching' } }),
    }),
    isLost ? scheduleRemoval(image, imagesAndGrantsOf(row.value), now) : {},
    attachment ? scheduleFor('settle-volume', image, now) : {},
  );
}
