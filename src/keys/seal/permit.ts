/**
 * Only the front checks who asks for a change of the seal, and whether custodians have approved it. If the
 * supervisor believed that, a hostile front could make itself the only share holder, and so get the root key.
 *
 * So a change also needs a permit: a file beside the seal that states the exact change. The command writes it
 * with its user's rights before it calls the front, and the confined front cannot write to that folder. The
 * supervisor deletes the permit when it applies the change, and the command deletes one that was not used.
 *
 * A key host distrusts the whole machine of its server. There, the command with `--permit` writes the file.
 */
import { lstatSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { randomUUID } from '../../base/crypto/random.ts';
import type { SealPlace } from './changes.ts';
import { SealError } from './file/error.ts';
import type { SealChange } from './state.ts';

/** A command that is killed leaves its permit behind. The programs of slots take a few minutes at most. */
export const PERMIT_MS = 10 * 60_000;

/** Files whose names begin like the seal's would be taken for copies of it. */
const prefixOf = (seal: string): string => `.${basename(seal)}.permit-`;

/** Permits one change of the seal at this path. Returns the path of the permit. */
export function writePermit(seal: string, change: SealChange, now = Date.now()): string {
  const path = join(dirname(seal), prefixOf(seal) + randomUUID());
  writeFileSync(path, JSON.stringify({ change, expires: now + PERMIT_MS }), { flag: 'wx', mode: 0o644 });
  return path;
}

/** Returns the path of a permit for exactly this change. Throws SealError if there is none. */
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
    // A seal may be in a folder with the sticky bit, where other users create files too.
    const stats = lstatSync(path);
    if (!stats.isFile() || (stats.uid !== 0 && stats.uid !== process.geteuid?.())) return false;
    const permit = JSON.parse(readFileSync(path, 'utf8'));
    return Date.now() < permit.expires && isDeepStrictEqual(permit.change, change);
  } catch {
    // Another command is writing or deleting this file.
    return false;
  }
}
