/**
 * Prevents a copy of a data folder from writing to the backup repository while the original server is
 * stopped.
 *
 * Such a copy is up to date with the repository, so it looks exactly like a folder that was moved. The
 * difference is that a move leaves nothing behind. So each recovery point records the path of its data
 * folder. A server that starts under another path checks whether the original is still there.
 */
import { readFile, stat } from 'node:fs/promises';
import { databasePath, nodePath } from '@lockholm/base/files/data-files';
import { isRefusedBySandbox } from '@lockholm/base/processes/confined';
import { printable } from '@lockholm/base/text/printable';
import { BackupError } from '../errors.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { BackupSource } from './source.ts';

/**
 * Rejects with BackupError `behind` if the server that wrote the recovery point is still in another folder of
 * this machine.
 */
export async function refuseCopiedFolder(
  { folder, timeline, time }: RecoveryPoint,
  source: Pick<BackupSource, 'data' | 'writer' | 'timeline'>,
): Promise<void> {
  // A timeline is the history since the last restore. A restored server has another timeline, and the
  // operator has chosen to let it write.
  if (folder === undefined || folder === source.data || timeline !== source.timeline()) return;
  // A folder that cannot be read proves nothing, and must not stop a server that was moved.
  if (!(await hasOriginal(folder, time, source).catch(() => false))) return;
  throw new BackupError(
    'behind',
    `This data folder is a copy of ${printable(folder)}, which writes to the same backup repository. ` +
      'Start the server there. If it has moved here permanently, rename or erase that folder first',
  );
}

/** Returns whether the folder has another copy of this server. A link or a second mount is not a copy. */
async function hasOriginal(
  folder: string,
  pointTime: number,
  { data, writer }: Pick<BackupSource, 'data' | 'writer'>,
) {
  const own = await stat(databasePath(data), { bigint: true });
  const other = await stat(databasePath(folder), { bigint: true });
  if (own.dev === other.dev && own.ino === other.ino) return false;
  // The sandbox may hide the other folder's `node` file, except for its age. A server that was set up there
  // after a move is newer than the recovery point.
  if (await isRefusedBySandbox(nodePath(folder))) return (await stat(nodePath(folder))).mtimeMs <= pointTime;
  return (await readFile(nodePath(folder), 'utf8')).trim() === writer;
}
