/** Deletes the files of a backup from the folder to which they were written. */

import { lstat } from 'node:fs/promises';
import { isRefusedBySandbox } from '@lockholm/base/processes/confined';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { BackupError } from './errors.ts';
import type { BackupRecord } from './record.ts';
import { removeRepository } from './repository/access.ts';
import { folderRepository } from './repository/folder.ts';
import { readIdentity } from './repository/identity.ts';

/**
 * Removes the backup's folder. Rejects with BackupError `target` if the path does not contain this backup.
 */
export async function removeBackup({ id, path }: Pick<BackupRecord, 'id' | 'path'>): Promise<void> {
  if (isBucketUrl(path))
    throw new BackupError(
      'target',
      `backup ${id} is in ${path}. Remove that prefix, and any earlier versions in it, with the store's own tools, and then say so: lockholm backup delete ${id} --gone`,
    );
  if (await isRefusedBySandbox(path))
    throw new BackupError(
      'target',
      `backup ${id} is in ${path}, and the server's sandbox allows only the folders of the settings backup and on-demand-backups. ` +
        `Remove it yourself, and then say so: lockholm backup delete ${id} --gone`,
    );
  if ((await backupIdAt(path)) !== id)
    throw new BackupError(
      'target',
      `backup ${id} is not in ${path || 'a known place'} any more. If it was moved, delete it there; once no copy of it is left, say so: ` +
        `lockholm backup delete ${id} --gone`,
    );
  await removeRepository(path);
}

/**
 * Returns the id of the backup in the folder `path`, if there is one. Returns undefined for a symbolic link,
 * because removing the link would leave the backup.
 */
export async function backupIdAt(path: string): Promise<string | undefined> {
  try {
    if (!(await lstat(path)).isDirectory()) return undefined;
    return (await readIdentity(folderRepository(path))).id;
  } catch {
    return undefined;
  }
}
