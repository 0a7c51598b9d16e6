/**
 * Finds files in a data folder that other users can access. The folder's mode is not enough protection,
 * because a single `chmod` would expose them.
 */

import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoreMissing } from './missing-files.ts';

/** The permission bits of the group and of other users. */
const OTHERS = 0o077;
/**
 * Names of the files that Lockholm creates. The seal (the file that protects the root key) may be outside the
 * folder, so the code that reads it checks it instead.
 */
const LOCKHOLM_FILES =
  /^(?:VERSION|lockholm\.db.*|journal|objects|hsm(?:-marks|-backups)?|node|credentials.*|config|operator\.json|restore\.json|(?:api-)?lock\.(?:db|pid).*)$/;

/**
 * Returns the relative paths of files with group or other permissions. Symbolic links have no mode and are
 * skipped.
 */
export async function findFilesOpenToOthers(data: string): Promise<readonly string[]> {
  const names = (await readdir(data)).filter((name) => LOCKHOLM_FILES.test(name));
  const inJournal = names.includes('journal') ? await namesIn(join(data, 'journal')) : [];
  const found: string[] = [];
  for (const name of [...names, ...inJournal.map((inside) => join('journal', inside))]) {
    const facts = await lstat(join(data, name)).catch(ignoreMissing);
    if (facts !== undefined && !facts.isSymbolicLink() && (facts.mode & OTHERS) !== 0) found.push(name);
  }
  return found;
}

const namesIn = (folder: string): Promise<readonly string[]> =>
  readdir(folder).catch((error: NodeJS.ErrnoException) => {
    // If the audit log's folder is a file or a broken link, the server reports that later, when it opens the
    // log.
    if (error.code === 'ENOTDIR' || error.code === 'ENOENT') return [];
    throw error;
  });
