import { ignoreDamage } from '../errors.ts';
import { openArchive } from './archive.ts';
import { folderRepository } from './folder.ts';
import { listNumbered } from './repository.ts';

/**
 * Whether a backup in a folder has a recovery point or a snapshot whose rows are not encrypted, as releases
 * up to 0.10.0 wrote them. Such archives are the oldest ones. A missing folder has none, and neither has a
 * copy of a bucket, whose files read as damaged here.
 */
export async function hasUnencryptedPoints(folder: string): Promise<boolean> {
  const repository = folderRepository(folder);
  // Try the first few, so that a damaged archive does not hide the others.
  for (const kind of ['snapshots', 'points'])
    for (const name of (await listNumbered(repository, kind)).slice(0, 3)) {
      const archive = await openArchive(repository, name).catch(ignoreDamage);
      if (archive !== undefined && archive.summary.records.keyId === undefined) return true;
    }
  return false;
}
