/**
 * Tracks which servers use a seal, the file that protects the root key.
 *
 * A seal belongs to one server. Suppose that a new server adopted another server's seal, for example after a
 * mistyped `--data`. A rotation would then replace the file, and the other server could not start again. So
 * each server adds its data folder to a `.used-by` file beside the seal, and a new server refuses a seal that
 * is in use. A restored copy may share the seal, but neither server can rotate it until the other's data is
 * gone.
 */

import { appendFileSync, existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { databasePath } from '@lockholm/base/files/data-files';
import { SealError } from './file/error.ts';

/**
 * Returns the path of the `.used-by` file, which has one line for each data folder that has used the seal. On
 * a key host, each line begins with the name of the server's machine.
 */
export const usersNotePath = (seal: string): string => `${seal}.used-by`;

const hasData = (folder: string): boolean => existsSync(databasePath(folder));

/**
 * Returns the data folders that have used the seal. A seal inside a data folder is used by that folder, and
 * has no `.used-by` file.
 */
export function listUsers(seal: string): readonly string[] {
  if (hasData(dirname(seal))) return [dirname(seal)];
  const note = usersNotePath(seal);
  return existsSync(note) ? readFileSync(note, 'utf8').split('\n').filter(Boolean) : [];
}

/** Throws unless a new server may use the seal. */
export function requireUnusedSeal(seal: string, data: string): void {
  const [user] = existsSync(seal) ? listUsers(seal) : [];
  if (user === undefined) return;
  const note = usersNotePath(seal);
  throw new Error(
    `${data} has no data, but the seal ${seal} belongs to a server, which ran in ${user}. Check --data, and that its ` +
      'disk is mounted; if the data is lost, restore a backup. A new server needs a seal of its own: name another with --seal' +
      (existsSync(note) ? `, or remove ${note} if no data or backup needs this one.` : '.'),
  );
}

/** Throws SealError if a rotation would keep the server of another data folder from starting. */
export function requireSoleUser(seal: string, data: string): void {
  const other = listUsers(seal).find((user) => hasData(user) && realpathSync(user) !== realpathSync(data));
  if (other !== undefined)
    throw new SealError(
      'refused',
      `${other} uses the same seal, and could not start after a rotation. Erase that folder if it is no longer needed, ` +
        `or start this server with its own copy of ${seal}.`,
    );
}

/**
 * Records that a server has data under the seal. A failure does not stop the server: the usual cause is a
 * read-only folder, where no rotation can replace the seal either, and each start tries again.
 */
export function recordSealUser(seal: string, data: string): void {
  if (dirname(seal) === data || hasData(dirname(seal))) return;
  try {
    if (!listUsers(seal).includes(data))
      appendFileSync(usersNotePath(seal), `${data}\n`, { mode: 0o600, flush: true });
  } catch {
    // Ignore the failure: the next start tries again.
  }
}
