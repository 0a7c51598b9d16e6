import { lstatSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { SettingsError } from '../server/settings/problems.ts';
import { EXIT_USAGE, Failure } from './failure.ts';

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
 * Returns the settings file of the server and of all commands: `--config`, LOCKHOLM_CONFIG, or
 * ./lockholm.yaml. The last must belong to this user or to root, because another user could plant one in a
 * shared folder.
 */
export function findSettingsFile(flag: string | undefined): string | undefined {
  return flag ?? process.env.LOCKHOLM_CONFIG ?? (isOwnFile(DEFAULT_FILE) ? DEFAULT_FILE : undefined);
}

/** Whether `ours` is the settings file that a server has reported. `servers` is empty if it reads none. */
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
