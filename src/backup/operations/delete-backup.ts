import { flag, isoTime, structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { BackupError } from '../errors.ts';
import { isAtRisk, type LastCopies } from '../last-copies/list.ts';
import { type BackupRecord, backupTable } from '../record.ts';
import { removeBackup } from '../remove.ts';
import type { BackupParts } from '../status.ts';
import { backupId, backupShape, requireBackup, toBackupDescription } from './describe-backup.ts';

/**
 * Deletes a backup's files but keeps its record, because the custody report needs to list what the backup
 * contained.
 */
export const deleteBackup = ({ rows, path, continuous, suspension, lastCopies }: BackupParts) =>
  operatorOperation({
    name: 'DeleteBackup',
    input: structure(
      {
        BackupId: backupId,
        /** The operator declares that no copy is left. Nothing is removed. */
        Gone: flag,
      },
      ['Gone'],
    ),
    output: backupShape,
    readOnly: false,
    approval: {
      async describe({ BackupId, Gone }) {
        const backup = `backup ${BackupId} of ${isoTime((await requireBackup(rows, BackupId)).value.created)}`;
        const effect = Gone
          ? `Declare that no copy of ${backup} is left. Custody reports will rely on that.`
          : `Remove the files of ${backup}. Data that exists only there is lost.`;
        return { effects: [effect], accounts: 'all', boundTo: [] };
      },
    },
    audit: ['BackupId', 'Gone'],
    async run({ BackupId, Gone = false }, call) {
      const stored = await requireBackup(rows, BackupId);
      if (stored.value.status !== 'Complete')
        throw validationError(
          `backup ${BackupId} is ${stored.value.status.toLowerCase()}: only a complete one is deleted`,
        );
      // A restored server counts as a restore drill until it is promoted to production.
      if (!suspension.serverAllows('production'))
        throw validationError('A restored server deletes no backup until it is promoted.');
      if (
        stored.value.kind === 'repository' &&
        stored.value.path === path &&
        BackupId === (continuous?.state.id ?? BackupId)
      )
        throw validationError(
          'The server writes to this repository. To erase its past: lockholm backup prune --now',
        );
      if (!Gone && stored.value.kind === 'repository') await requireNoLastCopy(lastCopies, BackupId);
      if (!Gone) await removeFiles(stored.value);
      // A storage provider may keep its copy, so the deletion counts only as declared, and the custody report
      // still lists the backup.
      const how = Gone || stored.value.provider !== undefined ? 'declared' : 'removed';
      const deleted = { time: call.time, how, eventId: call.eventId } as const;
      const value: BackupRecord = { ...stored.value, status: 'Deleted', deleted };
      call.record.responseElements = { backupId: BackupId, how };
      await call.commit(backupTable.update(stored, value));
      return toBackupDescription(value, undefined);
    },
  });

async function requireNoLastCopy(lastCopies: LastCopies, id: string): Promise<void> {
  const inside = (await lastCopies.list()).filter(
    (copy) => copy.place.repository === id && (copy.isLeft || isAtRisk(copy)),
  );
  const advice = lastCopies.describe(inside);
  if (advice !== undefined) throw validationError(`Backup ${id} was not deleted. ${advice}`);
}

const removeFiles = (record: BackupRecord): Promise<void> =>
  removeBackup(record).catch((error: unknown) => {
    throw error instanceof BackupError ? validationError(error.message) : error;
  });
