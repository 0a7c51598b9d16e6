/**
 * The check of `lockholm doctor` for backups that releases up to 0.10.0 wrote to a folder. Anyone who has one
 * can read its names, policies and audit log. The findings are notes, because such a backup may be a last copy.
 */
import { existsSync } from 'node:fs';
import { messageOf } from '@lockholm/base/errors';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { callOperator } from '../../client/operator-client.ts';
import { type Check, type Finding, NEEDS_SERVER, note, passUnless, skipped } from '../check.ts';

/** Returns a note with this advice if the folder has unencrypted recovery points, and otherwise false. */
async function examineFolder(folder: string, advice: string, command: string): Promise<Finding | false> {
  if (!existsSync(folder)) return skipped(`${folder} does not exist, or this user cannot read it.`);
  const { hasUnencryptedPoints } = await import('@lockholm/backup/repositories');
  const finding = `${folder} has recovery points of an earlier release, whose names, policies and audit log are readable without the seal.`;
  return hasUnencryptedPoints(folder).then(
    (isReadable) => isReadable && note(`${finding} ${advice}`, command),
    (error: unknown) => skipped(`${folder} cannot be read: ${messageOf(error)}`),
  );
}

/** Checks each backup in a folder that the server has a record of. */
export const oldBackups: Check = async ({ settings, status, command }) => {
  if (status === undefined) return NEEDS_SERVER;
  const { Backups } = await callOperator(settings.data, 'ListBackups', {});
  const inFolders = Backups.filter(
    ({ Status, Kind, Path }) => Status === 'Complete' && Kind !== 'abandoned' && Path && !isBucketUrl(Path),
  );
  // A folder can have the records of several repositories. The last is that of its present content.
  const ids = new Map(inFolders.map(({ Path, BackupId }) => [Path, BackupId]));
  const findings = await Array.fromAsync(ids, ([folder, id]) =>
    folder === status.Backup.Repository
      ? examineFolder(
          folder,
          'They expire as usual, except in an abandoned history.',
          command('backup', 'list'),
        )
      : examineFolder(folder, 'Delete it when you no longer need it.', command('backup', 'delete', id)),
  );
  return passUnless(...findings);
};
