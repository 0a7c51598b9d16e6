/**
 * Finds the configuration file for the server and the CLI. A configuration can name programs to run, so a
 * file that was not named explicitly is used only if an attacker could not have planted it.
 */

import { lstatSync, realpathSync, statSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { isWithin } from '@lockholm/base/files/disks';
import { SettingsError } from '@lockholm/settings/problems';
import { peekSettings } from '@lockholm/settings/sources';
import { writtenRows } from '@lockholm/settings/table';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';

export const DEFAULT_FILE = 'lockholm.yaml';
export const SYSTEM_FILE = '/etc/lockholm.yaml';

/** Returns the result of `read`, and converts its SettingsError into a Failure. */
export function asUsageError<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof SettingsError ? new Failure(error.message, EXIT_USAGE, error) : error;
  }
}

/**
 * Returns the path of the link to the configuration file that `lockholm init` wrote for this user. See the
 * XDG Base Directory Specification, "XDG_CONFIG_HOME".
 */
export const userSettingsLink = (): string =>
  resolve(process.env.XDG_CONFIG_HOME || join(homedir(), '.config'), 'lockholm', DEFAULT_FILE);

/**
 * Returns the paths at which `lockholm init` installs a configuration file. A user may have no home folder.
 */
export const installedPlaces = (): readonly string[] =>
  process.env.XDG_CONFIG_HOME || process.env.HOME ? [userSettingsLink(), SYSTEM_FILE] : [SYSTEM_FILE];

/** Whether the configuration file is a ./lockholm.yaml that neither the user nor `init` has named. */
export const usesUnnamedFile = (flag: string | undefined): boolean =>
  (flag ?? process.env.LOCKHOLM_CONFIG) === undefined &&
  isOwnFile(DEFAULT_FILE) &&
  !installedPlaces().map(realPathOf).includes(resolve(DEFAULT_FILE));

/** Whether `data` is the data folder in a configuration file that `lockholm init` has installed. */
export function isInstalledFolder(data: string): boolean {
  return installedPlaces()
    .map(realPathOf)
    .filter(isOwnFile)
    .some((file) => hasDataFolder(file, data));
}

/** Whether the absolute path `data` is the data folder of this configuration file. */
export function hasDataFolder(file: string, data: string): boolean {
  try {
    const folder = resolve(dirname(file), String(peekSettings(file).data ?? 'data'));
    // `data` is compared as it is, because a stranger could redirect a link after this check.
    return data === folder || data === realPathOf(folder);
  } catch {
    // This user cannot read the file, or the file is invalid.
    return false;
  }
}

/**
 * Returns the lockholm.yaml next to the folder `data`, if that is its data folder. The file must pass the
 * same checks as one in the current folder.
 */
export function findFileBeside(data: string, env = process.env): string | undefined {
  const file = join(dirname(data), DEFAULT_FILE);
  if (!isOwnFile(file) || !hasDataFolder(file, data)) return undefined;
  return isInFolderOfApiProcess(realPathOf(dirname(file)), env) ? undefined : file;
}

/**
 * Returns the configuration file: `--config`, LOCKHOLM_CONFIG, or ./lockholm.yaml. The last is ignored unless
 * it belongs to this user or to root.
 * @throws Failure if a server's API process could have written ./lockholm.yaml.
 */
export function findSettingsFile(flag: string | undefined, env = process.env): string | undefined {
  const named = flag ?? env.LOCKHOLM_CONFIG;
  if (named !== undefined || !isOwnFile(DEFAULT_FILE)) return named;
  if (!isInFolderOfApiProcess(process.cwd(), env)) return DEFAULT_FILE;
  throw new Failure(
    `${resolve(DEFAULT_FILE)} is in a folder that the server writes to, so an attacker could have put it there. ` +
      'Run this command in another folder. If you wrote that file, move it elsewhere and name it with --config.',
    EXIT_USAGE,
  );
}

/**
 * Whether the folder `here` is inside a server's `data`, `backup` or `on-demand-backups` folder, which the
 * API process can write. A marker file in those folders would not help, because that process could remove it.
 * So the folders are taken from sources that it cannot write: the environment, the files of `lockholm init`,
 * and configuration files in parent folders.
 */
export function isInFolderOfApiProcess(here: string, env: NodeJS.ProcessEnv): boolean {
  const files = [...installedPlaces()];
  for (let folder = here; folder !== dirname(folder); folder = dirname(folder))
    files.push(join(dirname(folder), DEFAULT_FILE));
  const variables = Object.fromEntries(writtenRows.map((row) => [row.key, env[row.env]]));
  const ofEnvironment = apiProcessFolders(process.cwd(), variables);
  const ofFiles = files.map(realPathOf).filter((file) => dirname(file) !== here && isOwnFile(file));
  return [...ofEnvironment, ...ofFiles.flatMap(apiProcessFoldersOfFile)].some((folder) =>
    isWithin(here, folder),
  );
}

/**
 * Returns the folders in which a planted file would be dangerous. Without `seal` or a key host there are
 * none, because the API process can already read the seal in the data folder. Any `machines` setting counts,
 * because it may name a key host, or this machine's pre-shared key.
 */
function apiProcessFolders(base: string, settings: Readonly<Record<string, unknown>>): readonly string[] {
  if (!settings.seal && !settings.machines) return [];
  const withDefault: typeof settings = { ...settings, data: settings.data ?? 'data' };
  const written = writtenRows.filter(({ paths }) => paths.isWrittenByApiProcess);
  return written
    .map(({ key }) => withDefault[key])
    .flatMap((path) => (typeof path === 'string' && path !== '' ? realPathOf(resolve(base, path)) : []));
}

/**
 * Like `apiProcessFolders`, for a file. The file is not validated, because a server may complete it with
 * flags.
 */
function apiProcessFoldersOfFile(file: string): readonly string[] {
  try {
    return apiProcessFolders(dirname(file), peekSettings(file));
  } catch (error) {
    // The API process can change the mode of its user's files, and may have hidden this one. Assume the
    // worst: that it can write everywhere.
    const isDenied = (error as NodeJS.ErrnoException).code === 'EACCES';
    return isDenied && statSync(file).uid === process.getuid?.() ? ['/'] : [];
  }
}

/** Resolves the symbolic links in a path. Returns the path unchanged if that fails. */
export function realPathOf(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

/**
 * Whether the path `ours` names the same file as `servers`, the path of the configuration file that a server
 * has reported. `servers` is empty if the server has no configuration file.
 */
export const isSameFile = async (ours: string, servers: string): Promise<boolean> =>
  servers !== '' && (await realpath(ours)) === (await realpath(servers).catch(() => servers));

/** Whether the file belongs to this user or to root. */
export function isOwnFile(path: string): boolean {
  try {
    return [0, process.getuid?.()].includes(lstatSync(path).uid);
  } catch {
    // After `sudo -u`, even the current folder may be unreadable.
    return false;
  }
}
