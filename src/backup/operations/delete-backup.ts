import { flag, isoTime, structure } from '@lockholm/base/aws/operator-shapes';
import { validationError } from '@lockholm/base/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { BackupError } from '../errors.ts';
import { isAtRisk, type LastCopies } from '../last-copies/list.ts';
import { type BackupRecord, backupTable, listBackups } from '../record.ts';
import { removeBackup } from '../remove.ts';
import type { PointRange } from '../repository/histories.ts';
import type { BackupParts } from '../status.ts';
import type { BackupWriter } from '../write/backup.ts';
import { backupId, backupShape, requireBackup, toBackupDescription } from './describe-backup.ts';

/**
 * Deletes a backup's files but keeps its record, because the custody report needs to list what the backup
 * contained.
 */
export const deleteBackup = (parts: BackupParts) =>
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
        const backup = `backup ${BackupId} of ${isoTime((await requireBackup(parts.rows, BackupId)).value.created)}`;
        const effect = Gone
          ? `Declare that no copy of ${backup} is left. Custody reports will rely on that.`
          : `Remove the files of ${backup}. Data that exists only there is lost.`;
        return { effects: [effect], accounts: 'all', boundTo: [] };
      },
    },
    audit: ['BackupId', 'Gone'],
    async run({ BackupId, Gone = false }, call) {
      const { rows, suspension } = parts;
      const stored = await requireBackup(rows, BackupId);
      if (stored.value.status !== 'Complete')
        throw validationError(
          `backup ${BackupId} is ${stored.value.status.toLowerCase()}: only a complete one is deleted`,
        );
      // A restored server counts as a restore drill until it is promoted to production.
      if (!suspension.serverAllows('production'))
        throw validationError('A restored server deletes no backup until it is promoted.');
      await removeFiles(stored.value, Gone, parts);
      // A storage provider may keep its copy, so the deletion counts only as declared, and the custody report
      // still lists the backup.
      const how = Gone || stored.value.provider !== undefined ? 'declared' : 'removed';
      const deleted = { time: call.time, how, eventId: call.eventId } as const;
      const asDeleted = (record: BackupRecord): BackupRecord => ({ ...record, status: 'Deleted', deleted });
      const inside = (await listBackups(rows)).filter(
        ({ value }) => value.abandoned?.repository === BackupId && value.status === 'Complete',
      );
      call.record.responseElements = { backupId: BackupId, how };
      await call.commit(
        joinChanges([stored, ...inside].map((row) => backupTable.update(row, asDeleted(row.value)))),
      );
      return toBackupDescription(asDeleted(stored.value), undefined);
    },
  });

async function requireNoLastCopy(lastCopies: LastCopies, id: string): Promise<void> {
  const inside = (await lastCopies.list()).filter(
    (copy) => copy.place.repository === id && (copy.isLeft || isAtRisk(copy)),
  );
  const advice = lastCopies.describe(inside);
  if (advice !== undefined) throw validationError(`Backup ${id} was not deleted. ${advice}`);
}

/** Removes a backup's files, unless `isGone`. Rejects if the server still uses them. */
async function removeFiles(
  record: BackupRecord,
  isGone: boolean,
  { path, continuous, lastCopies }: BackupParts,
): Promise<void> {
  const { abandoned, kind } = record;
  const repository = abandoned?.repository ?? record.id;
  const openId = continuous?.state.id;
  const isInUse = kind === 'repository' && (openId ? repository === openId : record.path === path);
  if (isInUse && abandoned === undefined)
    throw validationError(
      'The server writes to this repository. To erase its past: lockholm backup prune --now',
    );
  if (isInUse && isGone) throw validationError('The repository still has this history. Leave out --gone.');
  if (isInUse && abandoned) return removeAbandoned(abandoned, continuous?.writer);
  if (isGone) return;
  if (abandoned)
    throw validationError(
      `This history is part of a former repository. Delete that: lockholm backup delete ${repository} --yes`,
    );
  if (kind === 'repository') await requireNoLastCopy(lastCopies, repository);
  await removeBackup(record).catch(explainFailure);
}

async function removeAbandoned(range: PointRange, writer: BackupWriter | undefined): Promise<void> {
  if (writer === undefined)
    throw validationError('Run this on the node that writes the backup. lockholm status names the leader.');
  await writer.removeAbandoned(range).catch(explainFailure);
}

function explainFailure(error: unknown): never {
  throw error instanceof BackupError ? validationError(error.message) : error;
}
