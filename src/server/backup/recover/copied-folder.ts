/**
 * Keeps a copy of a data folder from continuing the repository while its original is off.
 *
 * Such a copy has every point, so no comparison of histories can tell it from a folder that was moved. But a move leaves
 * nothing behind. So each point names its folder, and a server in another one looks whether that still has the same server.
 */
import { readFile, stat } from 'node:fs/promises';
import { nodePath, storePath } from '../../../base/files/data-files.ts';
import { printable } from '../../../base/text/printable.ts';
import { BackupError } from '../errors.ts';
import type { Point } from '../repository/point.ts';
import type { BackupSource } from '../write/source.ts';

/** Rejects with BackupError `behind` if the server that wrote the point is still in another folder of this machine. */
export async function refuseCopiedFolder(
  { folder, timeline }: Point,
  source: Pick<BackupSource, 'data' | 'writer' | 'timeline'>,
): Promise<void> {
  // A restored server has another timeline, and was promoted on purpose.
  if (folder === undefined || folder === source.data || timeline !== source.timeline()) return;
  // A folder that cannot be read proves nothing, and must not stop a server that was moved.
  if (!(await hasOriginal(folder, source).catch(() => false))) return;
  throw new BackupError(
    'behind',
    `This data folder is a copy of ${printable(folder)}, which writes to the same backup repository. ` +
      'Start the server there. If it has moved here for good, rename or erase that folder first',
  );
}

/** A link or a second mount shows the same database under another path. */
async function hasOriginal(folder: string, { data, writer }: Pick<BackupSource, 'data' | 'writer'>) {
  const own = await stat(storePath(data), { bigint: true });
  const other = await stat(storePath(folder), { bigint: true });
  if (own.dev === other.dev && own.ino === other.ino) return false;
  return (await readFile(nodePath(folder), 'utf8')).trim() === writer;
}
