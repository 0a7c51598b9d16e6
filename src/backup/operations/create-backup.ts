import { structure, text } from '@lockholm/base/aws/operator-shapes';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { BackupError } from '../errors.ts';
import { backupTable } from '../record.ts';
import type { BackupParts } from '../status.ts';

const path = { type: 'string', min: 1, max: 4096 } as const;

/**
 * Begins an on-demand backup, which is written in the background. DescribeBackup returns its progress.
 * `onDemand` is the writer of on-demand backups.
 */
export const createBackup = ({ onDemand, onDemandBounds }: BackupParts) =>
  operatorOperation({
    name: 'CreateBackup',
    input: structure({
      /**
       * An absolute path on the server: the folder to create, or an existing folder in which to create it.
       */
      Path: path,
    }),
    output: structure({ BackupId: text, Path: text }),
    readOnly: false,
    audit: ['Path'],
    async run({ Path }, call) {
      const record = await onDemand
        .begin(Path, onDemandBounds(), (pending) => {
          call.record.responseElements = { backupId: pending.id, path: pending.path };
          return call.commit(backupTable.insert(pending.id, pending));
        })
        .catch((error: unknown) => {
          throw error instanceof BackupError ? validationError(error.message) : error;
        });
      if (record === undefined)
        throw new ServiceError(
          'BackupInProgressException',
          'A backup is being written. To see its progress: lockholm backup list',
        );
      return { BackupId: record.id, Path: record.path };
    },
  });
