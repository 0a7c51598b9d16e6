/**
 * Permits authorize changes to the seal, the file that protects the root key.
 *
 * Only the API process checks who requests a change, and whether custodians (the approvers of operator
 * actions) have approved it. If the supervisor relied on that check, a compromised API process could make
 * itself the only holder of the shares that unseal, and so obtain the root key.
 *
 * A change therefore also needs a permit: a file beside the seal that states the exact change. The CLI writes
 * the permit with its user's permissions before it calls the API process, which is sandboxed and cannot write
 * to that folder. The supervisor deletes the permit when it applies the change, and the CLI deletes an unused
 * permit.
 *
 * A key host trusts nothing on its server's machine, so the operator writes the permit on the key host, by
 * running the command there with `--permit`.
 */
import { lstatSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { randomUUID } from '@lockholm/base/crypto/random';
import type { SealPlace } from './changes.ts';
import { SealError } from './file/error.ts';
import type { SealChange } from './state.ts';

/**
 * How long a permit is valid. Permits expire because a killed command leaves its permit behind. A change
 * takes a few minutes at most, even if it runs external unseal programs.
 */
export const PERMIT_MS = 10 * 60_000;

/**
 * Returns the prefix of a permit's file name. It begins with a dot, because a file whose name begins like the
 * seal's would be reported as a copy of the seal.
 */
const prefixOf = (seal: string): string => `.${basename(seal)}.permit-`;

/** Permits one change of the seal at this path. Returns the path of the permit. */
export function writePermit(seal: string, change: SealChange, now = Date.now()): string {
  const path = join(dirname(seal), prefixOf(seal) + randomUUID());
  writeFileSync(path, JSON.stringify({ change, expires: now + PERMIT_MS }), { flag: 'wx', mode: 0o644 });
  return path;
}

/** Returns the path of a permit for exactly this change. Throws SealError if there is no such permit. */
export function requirePermit(seal: string, change: SealChange, place: SealPlace = 'server'): string {
  const folder = dirname(seal);
  const permit = readdirSync(folder)
    .filter((name) => name.startsWith(prefixOf(seal)))
    .map((name) => join(folder, name))
    .find((path) => isPermitFor(path, change));
  if (permit !== undefined) return permit;
  throw new SealError(
    'refused',
    place === 'server'
      ? `No command has permitted this change in ${folder}. Run lockholm of this version on the server, as root or as the server's user.`
      : 'No command has permitted this change on the key host. Run the same `lockholm seal` command there with --permit, then repeat this one.',
  );
}

function isPermitFor(path: string, change: SealChange): boolean {
  try {
    // Check the owner, because the seal may be in a folder with the sticky bit, where other users can create
    // files.
    const stats = lstatSync(path);
    if (!stats.isFile() || (stats.uid !== 0 && stats.uid !== process.geteuid?.())) return false;
    const permit = JSON.parse(readFileSync(path, 'utf8'));
    return Date.now() < permit.expires && isDeepStrictEqual(permit.change, change);
  } catch {
    // Another command is writing or deleting this file.
    return false;
  }
}
