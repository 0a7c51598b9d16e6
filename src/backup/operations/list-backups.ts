import { listOf, structure } from '@lockholm/base/aws/operator-shapes';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { listBackups as allBackups } from '../record.ts';
import type { BackupParts } from '../status.ts';
import { backupShape, describeWithProgress } from './describe-backup.ts';

/** Lists every backup that was started, oldest first. It does not check whether the files still exist. */
export const listBackups = (parts: BackupParts) =>
  operatorOperation({
    name: 'ListBackups',
    input: structure({}),
    output: structure({ Backups: listOf(backupShape) }),
    readOnly: true,
    audit: [],
    async run() {
      const all = await allBackups(parts.rows);
      return { Backups: all.map(({ value }) => describeWithProgress(value, parts)) };
    },
  });
