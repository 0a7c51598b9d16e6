/** Selects the configuration file for the commands that change it, and that create it if it is missing. */
import { basename, dirname, resolve } from 'node:path';
import { readTextFileSync } from '@lockholm/base/files/text-file';
import { parseYaml } from '@lockholm/base/text/yaml';
import { writtenRows } from '@lockholm/settings/table';
import {
  DEFAULT_FILE,
  findFileBeside,
  findSettingsFile,
  isInFolderOfApiProcess,
  realPathOf,
} from '../installation/settings-file.ts';
import type { Flags } from '../program/program.ts';
import { refusal } from '../terminal/refusal.ts';
import { callOperatorIfRunning } from './operator-client.ts';

/**
 * Returns the absolute path of the file that the server reads, or would read if the file existed. Rejects
 * with Failure if that is not known, because a change to another file would have no effect.
 *
 * The path may come from the API process, so the caller MUST NOT run a program that the file names, or
 * write a key to a place that it names.
 */
export async function findFileToChange(flags: Flags, env: Readonly<NodeJS.ProcessEnv>): Promise<string> {
  const found = findSettingsFile(flags.config, env);
  const namedData = flags.data ?? env.LOCKHOLM_DATA;
  const isNamed = (flags.config ?? env.LOCKHOLM_CONFIG) !== undefined;
  if (found !== undefined && (isNamed || !namedData)) return resolve(found);
  const data = resolve(namedData || 'data');
  const running = await callOperatorIfRunning(data, 'GetStatus', {});
  if (running !== undefined) return checkReportedFile(running.SettingsFile, env);
  const file = findFileBeside(data, env) ?? found;
  if (file !== undefined) return resolve(file);
  if (realPathOf(dirname(data)) === process.cwd()) return resolve(DEFAULT_FILE);
  throw refusal(
    `No server is running on ${data}, so its configuration file is not known. Name it with --config.`,
  );
}

/** Returns the path that a server has reported. Throws Failure if it is not safe to change that file. */
function checkReportedFile(file: string, env: Readonly<NodeJS.ProcessEnv>): string {
  const isSettings = basename(file) === DEFAULT_FILE || isSettingsFile(file);
  if (isSettings && !isInFolderOfApiProcess(realPathOf(dirname(file)), env)) return file;
  throw refusal(
    `The server reports that it reads ${file}. If that is its configuration file, name it with --config.`,
  );
}

/**
 * Whether a file looks like a Lockholm configuration. The check is needed because the API process supplies
 * the path. If that process is compromised, it must not be able to make root rewrite another program's file.
 */
function isSettingsFile(config: string): boolean {
  if (!/\.ya?ml$/.test(config)) return false;
  try {
    const keys = Object.keys(parseYaml(readTextFileSync(config, { isLenient: true })) ?? {});
    return keys.every((key) => writtenRows.some((row) => row.key === key));
  } catch {
    return false;
  }
}
