import { accessSync, constants, existsSync, lstatSync, realpathSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { SettingsError } from '../settings/problems.ts';
import { EXIT_USAGE, Failure } from './failure.ts';

export const DEFAULT_FILE = 'lockholm.yaml';
export const SYSTEM_FILE = '/etc/lockholm.yaml';

/** The link to the settings that `lockholm init` wrote for this user. XDG Base Directory Specification, "XDG_CONFIG_HOME". */
export const userSettingsLink = (): string =>
  resolve(process.env.XDG_CONFIG_HOME || join(homedir(), '.config'), 'lockholm', DEFAULT_FILE);

/** Returns the settings that `lockholm init` wrote, if this user can read them and ./data is not another server's. */
export function findInstalledFile(): string | undefined {
  if (existsSync(join('data', 'VERSION'))) return undefined;
  for (const locate of [userSettingsLink, () => SYSTEM_FILE]) {
    try {
      const path = realpathSync(locate());
      accessSync(path, constants.R_OK);
      if (isOwnFile(path)) return path;
    } catch {
      // The file is missing or not for this user, or the user has no home folder.
    }
  }
  return undefined;
}

/** Returns the result of `read`, and converts its SettingsError into a Failure. */
export function asUsageError<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof SettingsError ? new Failure(error.message, EXIT_USAGE, error) : error;
  }
}

/**
 * Returns the settings file of the server and of all commands: `--config`, LOCKHOLM_CONFIG, or ./lockholm.yaml. The
 * last must belong to this user or to root, because another user could plant one in a shared folder.
 */
export function findSettingsFile(flag: string | undefined): string | undefined {
  return flag ?? process.env.LOCKHOLM_CONFIG ?? (isOwnFile(DEFAULT_FILE) ? DEFAULT_FILE : undefined);
}

/** Whether `ours` is the settings file that a server has reported. `servers` is empty if it reads none. */
export const isSameFile = async (ours: string, servers: string): Promise<boolean> =>
  servers !== '' && (await realpath(ours)) === (await realpath(servers).catch(() => servers));

function isOwnFile(path: string): boolean {
  try {
    return [0, process.getuid?.()].includes(lstatSync(path).uid);
  } catch {
    // After `sudo -u`, even the current folder may be unreadable.
    return false;
  }
}
