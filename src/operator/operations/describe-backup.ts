import type { Operation } from '../../core/call.ts';
import { ServiceError } from '../../core/errors.ts';
import type { Rows, Stored } from '../../platform/database/rows-contract.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import {
  count,
  isoTime,
  listOf,
  oneOf,
  structure,
  text,
  type ValueOf,
} from '../../platform/service/operator/shapes.ts';
import { savedClusterShape, shownSavedCluster } from '../../services/cloudhsm/index.ts';
import { type BackupRecord, getBackup } from '../backup/record.ts';
import type { BackupProgress } from '../backup/write.ts';
import type { BackupOperationParts } from './create-backup.ts';

export type BackupDescription = ValueOf<typeof backupShape>;

const holds = {
  StorePosition: text,
  JournalEntries: count,
  DomainEpoch: count,
  DomainKeys: listOf(count),
  Bytes: count,
  /** The number of S3 objects, whose content is not backed up. */
  Objects: count,
  /** The HSM clusters, and which of their keys are not backed up. */
  HsmClusters: listOf(savedClusterShape),
};
export const backupShape = structure(
  {
    BackupId: text,
    Path: text,
    Created: text,
    Status: oneOf('Running', 'Complete', 'Failed', 'Deleted'),
    /** Set if the backup failed. */
    Failure: text,
    /** Set while the backup is being written. */
    Progress: structure({ Stage: oneOf('hsms', 'store', 'journal', 'check'), Done: count, Total: count }),
    /** When it was deleted, and `removed` or `declared` (lockholm backup delete). */
    Deleted: text,
    DeletedHow: text,
    /** Set once the backup has completed. */
    Holds: structure(holds),
  },
  ['Failure', 'Progress', 'Deleted', 'DeletedHow', 'Holds'],
);

export const backupId = { type: 'string', pattern: '[0-9A-Za-z-]{1,64}' } as const;

/** Returns the record of a backup, with its progress if it is running. */
export const describeBackup = ({ backups, rows }: BackupOperationParts): Operation =>
  operatorOperation({
    name: 'DescribeBackup',
    input: structure({ BackupId: backupId }),
    output: backupShape,
    readOnly: true,
    audit: ['BackupId'],
    async run({ BackupId }) {
      const stored = await requireBackup(rows, BackupId);
      return shownBackup(stored.value, backups.progress(BackupId));
    },
  });

/** Returns the record of a backup. Rejects with NotFoundException if there is none. */
export async function requireBackup(rows: Rows, id: string): Promise<Stored<BackupRecord>> {
  const stored = await getBackup(rows, id);
  if (stored !== undefined) return stored;
  throw new ServiceError('NotFoundException', `There is no backup ${id}. To see all: lockholm backup list`);
}

/** Converts a backup record to its form in a response. */
export function shownBackup(record: BackupRecord, progress: BackupProgress | undefined): BackupDescription {
  const { id, path, created, status, failure, deleted, holds: facts } = record;
  return {
    BackupId: id,
    Path: path,
    Created: isoTime(created),
    Status: status,
    ...(failure === undefined ? {} : { Failure: failure }),
    ...(progress === undefined
      ? {}
      : { Progress: { Stage: progress.stage, Done: progress.done, Total: progress.total } }),
    ...(deleted === undefined ? {} : { Deleted: isoTime(deleted.time), DeletedHow: deleted.how }),
    ...(facts === undefined
      ? {}
      : {
          Holds: {
            StorePosition: facts.position,
            JournalEntries: facts.journalSize,
            DomainEpoch: facts.epoch,
            DomainKeys: facts.domainKeys,
            Bytes: facts.bytes,
            Objects: facts.objects ?? 0,
            HsmClusters: (facts.clusters ?? []).map(shownSavedCluster),
          },
        }),
  };
}
