import type { Operation } from '../../core/call.ts';
import { ServiceError, validationError } from '../../core/errors.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import { structure, text } from '../../platform/service/operator/shapes.ts';
import type { Backups } from '../backup/backups.ts';
import { BackupError } from '../backup/errors.ts';

export interface BackupOperationParts {
  readonly backups: Backups;
  readonly rows: Rows;
}

const path = { type: 'string', min: 1, max: 4096 } as const;

/** Begins a backup, which is written in the background. DescribeBackup returns its progress. */
export const createBackup = ({ backups }: BackupOperationParts): Operation =>
  operatorOperation({
    name: 'CreateBackup',
    input: structure({
      /** An absolute path on the server: the folder to create, or an existing folder in which to create it. */
      Path: path,
    }),
    output: structure({ BackupId: text, Path: text }),
    readOnly: false,
    audit: ['Path'],
    async run({ Path }, call) {
      const release = backups.claim();
      if (release === undefined)
        throw new ServiceError(
          'BackupInProgressException',
          'A backup is being written. To see its progress: lockholm backup list',
        );
      try {
        const { record, change } = await backups.plan(Path).catch((error: unknown) => {
          throw error instanceof BackupError ? validationError(error.message) : error;
        });
        call.record.responseElements = { backupId: record.id, path: record.path };
        await call.commit(change);
        backups.begin(record);
        return { BackupId: record.id, Path: record.path };
      } finally {
        release();
      }
    },
  });
