/** Checks whether other users can change a path, as sshd does for its configuration files. */
import { lstatSync, readlinkSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

const OTHERS_WRITE = 0o022;
const STICKY = 0o1000;

/**
 * Returns the file, link or folder by which a user other than root and this process's user could change what
 * the path names, or undefined if there is none. Throws if the path does not exist.
 */
export function findUntrustedPart(path: string): string | undefined {
  const whole = resolve(path);
  const folder = dirname(whole);
  const above = folder === whole ? undefined : findUntrustedPart(folder);
  if (above !== undefined) return above;
  const part = join(realpathSync(folder), basename(whole));
  const stats = lstatSync(part);
  if (stats.uid !== 0 && stats.uid !== process.geteuid?.()) return part;
  if (stats.isSymbolicLink()) {
    // This throws for a loop of links.
    realpathSync(part);
    return findUntrustedPart(resolve(dirname(part), readlinkSync(part)));
  }
  // Write permission on a socket only allows connecting. In a sticky folder only owners can replace a file.
  const isSafe = stats.isSocket() || (stats.isDirectory() && (stats.mode & STICKY) !== 0);
  return isSafe || (stats.mode & OTHERS_WRITE) === 0 ? undefined : part;
}
