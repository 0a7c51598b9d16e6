/**
 * Chooses the default folder for on-demand backups (those of `lockholm backup create`), so that the operator
 * can make one before an upgrade without further setup.
 */
import { accessSync, constants } from 'node:fs';
import { dirname } from 'node:path';
import { existingPart, shareDisk } from '@lockholm/base/files/disks';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Settings } from '@lockholm/settings/settings';

const besideBackup = (backup: string): string => `${backup}-on-demand`;

/**
 * Returns a folder beside the backup repository. Returns undefined if the repository is in a bucket, or if
 * the folder could not be created on the same disk. A copy of all data must not go to a disk that the
 * operator has not chosen for backups.
 */
export function chooseOnDemandBackupFolder(backup: string): string | undefined {
  if (isBucketUrl(backup)) return undefined;
  const parent = existingPart(dirname(backup));
  try {
    accessSync(parent, constants.W_OK);
    return shareDisk(parent, backup) ? besideBackup(backup) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the folder for on-demand backups if `init` has chosen it. Returns undefined for a folder that the
 * operator has chosen, because that may contain unrelated files.
 */
export const findChosenOnDemandBackupFolder = ({ backup, onDemandBackups }: Settings): string | undefined =>
  backup !== null && onDemandBackups === besideBackup(backup) ? onDemandBackups : undefined;
