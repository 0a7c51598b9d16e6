/**
 * The operator operation DescribeBackup, and the description of a backup that the other backup operations
 * also return.
 */

import {
  count,
  isoTime,
  listOf,
  oneOf,
  structure,
  text,
  type ValueOf,
} from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { type BackupRecord, getBackup } from '../record.ts';
import { skippedContentText } from '../repository/recovery-point.ts';
import type { BackupParts } from '../status.ts';

export type BackupDescription = ValueOf<typeof backupShape>;

export const backupShape = structure(
  {
    BackupId: text,
    Path: text,
    Kind: oneOf('snapshot', 'repository', 'abandoned', 'unknown'),
    /** The backup covers the time from `Created` to `Completed`, or to the present. */
    Created: text,
    Completed: text,
    Status: oneOf('Running', 'Complete', 'Failed', 'Deleted'),
    /** Set if the backup failed. */
    Failure: text,
    /** Set while the backup is being written. */
    FilesCopied: count,
    /**
     * When the backup was deleted. `DeletedHow` is `removed` if Lockholm removed the files, and `declared` if
     * the operator declared that they are gone.
     */
    Deleted: text,
    DeletedHow: text,
    DomainKeys: listOf(count),
    Losses: listOf(text),
  },
  ['Failure', 'FilesCopied', 'Deleted', 'DeletedHow', 'Completed'],
);

export const backupId = { type: 'string', pattern: '[0-9A-Za-z-]{1,64}' } as const;

/** Returns the record of a backup, with its progress if it is running. */
export const describeBackup = (parts: BackupParts) =>
  operatorOperation({
    name: 'DescribeBackup',
    input: structure({ BackupId: backupId }),
    output: backupShape,
    readOnly: true,
    audit: ['BackupId'],
    async run({ BackupId }) {
      const stored = await requireBackup(parts.rows, BackupId);
      return describeWithProgress(stored.value, parts);
    },
  });

/** Returns the record of a backup. Rejects with NotFoundException if there is none. */
export async function requireBackup(rows: Rows, id: string): Promise<Stored<BackupRecord>> {
  const stored = await getBackup(rows, id);
  if (stored !== undefined) return stored;
  throw new ServiceError('NotFoundException', `There is no backup ${id}. To see all: lockholm backup list`);
}

/**
 * Like `toBackupDescription`, with an on-demand backup's progress, or a repository's incomplete recovery
 * points. `onDemand` writes on-demand backups, and `continuous` writes the repository.
 */
export function describeWithProgress(
  record: BackupRecord,
  { onDemand, continuous }: BackupParts,
): BackupDescription {
  const shown = toBackupDescription(record, onDemand.progress(record.id));
  const { id, shortfall } = continuous?.state ?? {};
  const losses = [...shown.Losses];
  if (record.incomplete && record.status !== 'Deleted') {
    const { from, to } = record.incomplete;
    losses.push(
      `some recovery points from ${isoTime(from)} to ${isoTime(to)} lack content, because it was full`,
    );
  }
  if (shortfall && id === record.id)
    losses.push(`its newest recovery points lack ${skippedContentText(shortfall)}`);
  return { ...shown, Losses: losses };
}

/** Converts a backup record to its form in a response. */
export function toBackupDescription(record: BackupRecord, files: number | undefined): BackupDescription {
  const {
    id,
    kind = 'snapshot',
    path,
    created,
    completed,
    status,
    failure,
    deleted,
    holds,
    losses = [],
  } = record;
  return {
    BackupId: id,
    Kind: record.abandoned ? 'abandoned' : kind,
    Path: path,
    Created: isoTime(created),
    Status: status,
    DomainKeys: holds?.domainKeys ?? [],
    Losses: losses,
    ...(completed !== undefined && { Completed: isoTime(completed) }),
    ...(failure !== undefined && { Failure: failure }),
    ...(files !== undefined && { FilesCopied: files }),
    ...(deleted && { Deleted: isoTime(deleted.time), DeletedHow: deleted.how }),
  };
}
