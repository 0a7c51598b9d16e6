/**
 * The script that the profiles of `lockholm login` run as their `credential_process`.
 *
 * A profile cannot name the installed program directly, because its path usually contains a version, and an
 * upgrade removes that folder. It cannot rely on PATH alone either, because IDEs and scheduled jobs often
 * have a different PATH. So profiles name a script at a fixed place in the user's state folder. The script
 * runs the first of these that exists:
 *
 * 1. the link to this program that was in PATH at the last login, which an upgrade usually redirects;
 * 2. the program that ran the last login;
 * 3. `lockholm` in the caller's PATH, unless it was found through a relative folder, because a client may run
 *    in a folder of untrusted files. The script for Windows omits this step, because cmd also searches
 *    relative folders.
 *
 * Another user can recreate a recorded path that was removed from a folder such as /tmp. So on POSIX systems,
 * the script skips a recorded path unless each of its parts has a trusted owner.
 */
import { lstat, realpath } from 'node:fs/promises';
import { homedir } from 'node:os';
import { delimiter, dirname, isAbsolute, join } from 'node:path';
import { quoteLinesForShell } from '@lockholm/base/text/printable';
import { requireProfilePath } from '../../client/profile-file.ts';
import { LAUNCHER } from '../../installation/layout.ts';
import { createPrivateFolder, replaceUserFile, statePath } from '../../installation/user-state.ts';

const IS_WINDOWS = process.platform === 'win32';
const NAME = IS_WINDOWS ? 'lockholm.cmd' : 'lockholm';
const REMOVED =
  'lockholm: The program that wrote this profile was removed or replaced. Install Lockholm, and run lockholm login with it.';

/** Returns the script's path. The script is not named `lockholm`, so that it cannot find itself in PATH. */
const scriptPath = (): string => statePath(IS_WINDOWS ? 'credential-process.cmd' : 'credential-process');

/** Returns the value of `credential_process` that runs `lockholm` with the arguments that follow it. */
export const scriptCommand = (): string =>
  quoteForProfile(requireProfilePath(scriptPath(), 'XDG_STATE_HOME'));

/**
 * Quotes a word of `credential_process`. On Windows, clients split the line as the C runtime does, or pass it
 * to cmd. Both understand only double quotes. Those need no escaping, because a path or a URL's origin cannot
 * contain them.
 */
export function quoteForProfile(word: string, isWindows = IS_WINDOWS): string {
  if (!isWindows) return quoteLinesForShell(word);
  return /^[\w@+:./\\-]+$/.test(word) ? word : `"${word}"`;
}

/** Creates or updates the script, so that it runs the installation whose launcher is at `launcher`. */
export async function saveScript(launcher = join(dirname(LAUNCHER), NAME)): Promise<void> {
  const programs = [...new Set([...(await findLinksInPath(launcher)), launcher])];
  await createPrivateFolder(statePath());
  const script = IS_WINDOWS ? batchScript(programs) : shellScript(programs, await findOwners(launcher));
  await replaceUserFile(scriptPath(), script, 0o700);
}

/**
 * Returns the IDs of the trusted owners: root, the user, and the owners of `path` and its folders. Those
 * users already control the program that is running, as in an installation that several users share.
 */
async function findOwners(path: string): Promise<ReadonlySet<number>> {
  const owners = new Set([0, process.getuid?.() ?? 0]);
  for (let part = path; part !== dirname(part); part = dirname(part))
    owners.add((await lstat(part).catch(() => undefined))?.uid ?? 0);
  return owners;
}

async function findLinksInPath(launcher: string): Promise<readonly string[]> {
  const folders = (process.env.PATH ?? '').split(delimiter).filter((folder) => isAbsolute(folder));
  const candidates = folders.map((folder) => join(folder, NAME));
  const [own, ...targets] = await Promise.all(
    [launcher, ...candidates].map((path) => realpath(path).catch(() => undefined)),
  );
  return candidates.filter((_, index) => own !== undefined && targets[index] === own);
}

/**
 * Returns the POSIX script. Its `is_trusted` checks each folder before its content, so that another user
 * cannot swap a part that has been checked. It checks both a link and its target. `command -p` ignores the
 * caller's PATH.
 */
const shellScript = (programs: readonly string[], owners: ReadonlySet<number>): string => `#!/bin/sh
# Written by lockholm login. AWS profiles run this script to get credentials.
is_trusted() {
  [ -n "$1" ] || return 0
  is_trusted "\${1%/*}" || return 1
  [ -n "$(command -p find "$1" -prune \\( -user ${[...owners].join(' -o -user ')} \\))" ] || return 1
  [ -L "$1" ] || return 0
  target=$(command -p readlink "$1") || return 1
  case $target in
    /*) is_trusted "$target" ;;
    *) is_trusted "\${1%/*}/$target" ;;
  esac
}
for program in ${programs.map(quoteLinesForShell).join(' ')}; do
  if [ -x "$program" ] && is_trusted "$program"; then exec "$program" "$@"; fi
done
program=$(command -v lockholm)
case $program in
  /*) if [ -x "$program" ]; then exec "$program" "$@"; fi ;;
esac
echo '${REMOVED}' >&2
exit 1
`;

/**
 * Returns the Windows script. It needs no `exit` after a match, because a batch file that runs another
 * without `call` ends with that file's exit code.
 */
const batchScript = (programs: readonly string[]): string =>
  [
    '@echo off',
    'rem Written by lockholm login. AWS profiles run this script to get credentials.',
    ...programs.map(inBatchFile).map((program) => `if exist "${program}" "${program}" %*`),
    `echo ${REMOVED} 1>&2`,
    'exit /b 1\r\n',
  ].join('\r\n');

/**
 * Escapes a path for a batch file. The home folder becomes a variable, because the user's name may not be
 * ASCII, and cmd does not read batch files as UTF-8.
 */
function inBatchFile(path: string): string {
  const home = `${homedir()}\\`;
  const isInHome = path.startsWith(home);
  return (isInHome ? '%USERPROFILE%\\' : '') + path.slice(isInHome ? home.length : 0).replaceAll('%', '%%');
}
