/**
 * A seal belongs to one server. If a new server adopted the seal of another, as after a mistyped `--data`, a rotation
 * there would replace the file, and the other server could not start again. So a server leaves a note beside its seal,
 * and a first start refuses a seal that has one. Restored copies and nodes already have their data, and are not refused.
 */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { storePath } from '../../platform/files/data-files.ts';

/** The note has the path of the data folder that first used the seal. */
export const ownerNotePath = (seal: string): string => `${seal}.used-by`;

/** A seal in a data folder needs no note. */
const isBesideData = (seal: string): boolean => existsSync(storePath(dirname(seal)));

/** Throws unless a new server may use the seal. */
export function requireUnusedSeal(seal: string, data: string): void {
  if (!existsSync(seal)) return;
  const note = ownerNotePath(seal);
  const isInData = isBesideData(seal);
  if (!isInData && !existsSync(note)) return;
  const owner = isInData ? dirname(seal) : readFileSync(note, 'utf8').trim();
  throw new Error(
    `${data} has no data, but the seal ${seal} belongs to a server, which ran in ${owner}. Check --data, and that its ` +
      'disk is mounted; if the data is lost, restore a backup. A new server needs a seal of its own: name another with --seal' +
      (isInData ? '.' : `, or remove ${note} if no data or backup needs this one.`),
  );
}

/**
 * Records that a server has data under the seal. A failure does not stop the server: the usual cause is a read-only
 * folder, where no rotation can replace the seal either, and each start tries again.
 */
export function recordSealOwner(seal: string, data: string): void {
  if (dirname(seal) === data || isBesideData(seal)) return;
  try {
    writeFileSync(ownerNotePath(seal), `${data}\n`, { flag: 'wx', mode: 0o600, flush: true });
  } catch {
    // The note exists already, or the folder cannot be written.
  }
}
