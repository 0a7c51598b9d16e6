/**
 * Loads the server's settings, which table.ts declares. A flag overrides an environment variable, which
 * overrides the configuration file, which overrides the default. The result is one frozen value of plain
 * data, because the API process gets it as JSON.
 */

import { resolve } from 'node:path';
import { isLoopback } from '@lockholm/base/net/loopback';
import { backupSettingProblems } from './backup.ts';
import { consoleProblems, widestHost } from './console.ts';
import { hsmHostProblems } from './hsm-hosts.ts';
import { issuerFileProblems } from './issuer-files.ts';
import { keyHostProblems } from './key-host.ts';
import { expandMachines } from './machines.ts';
import { objectProblems } from './objects.ts';
import type { PathParser } from './parsers.ts';
import { NotAllowed, SettingsError } from './problems.ts';
import { NO_SERVERS } from './rows/machines.ts';
import { signInProblems } from './sign-in.ts';
import {
  byDefault,
  CONFIG_VARIABLE,
  configuredDataFolder,
  givenInputs,
  readYaml,
  refuseUnknownVariables,
  type SettingInput,
  type SettingSources,
} from './sources.ts';
import { nodesProblems, storeProblems } from './store.ts';
import { machinesRow, type Settings, settingRows, writtenRows } from './table.ts';
import { volumeProblems } from './volumes.ts';
import { xksProblems } from './xks.ts';

export type { ListenAddress } from './parsers.ts';
export { SettingsError } from './problems.ts';
export type { SettingSources } from './sources.ts';
export type { Settings, WrittenRow } from './table.ts';

/**
 * Merges flags, environment, file and defaults into frozen settings. Throws SettingsError listing the
 * problems.
 */
export function loadSettings(sources: SettingSources): Settings {
  const { flags } = sources;
  const problems: string[] = [];
  const values = readValues(sources, problems);
  if ((values.tlsCert === null) !== (values.tlsKey === null))
    problems.push('tls-cert and tls-key must be set together');
  if (values.tls === 'auto' && values.tlsCert !== null)
    problems.push('tls auto creates its own certificate: do not combine it with tls-cert and tls-key');
  // `--store ''` overrides the database of the environment or the file, and so its password file too.
  if (flags.store === '') values.storePasswordFile = null;
  problems.push(...storeProblems(values as unknown as Settings));
  problems.push(...nodesProblems(values as unknown as Settings));
  problems.push(...objectProblems(values as unknown as Settings));
  problems.push(...backupSettingProblems(values as unknown as Settings));
  if (problems.length > 0) throw new SettingsError(problems);
  const dev = values.dev === true || values.devOpen === true;
  const settings = { ...values, dev } as unknown as Settings;
  refuseOpenDev(settings);
  problems.push(...consoleProblems(settings), ...xksProblems(settings), ...hsmHostProblems(settings));
  problems.push(...volumeProblems(settings), ...keyHostProblems(settings), ...issuerFileProblems(settings));
  problems.push(...signInProblems(settings));
  if (settings.heartbeatUrlFile !== null && settings.as !== 'server' && settings.as !== 'tenant-hsm-host')
    problems.push(`heartbeat-url-file: a ${settings.as} has no heartbeat, because its server's covers it`);
  if (problems.length > 0) throw new SettingsError(problems);
  return freezeSettings(settings);
}

/**
 * Returns the data folder, and ignores mistakes in the other settings. Throws like `loadSettings` if the
 * folder is not named explicitly, or if a variable is unknown. The mistake could then be a misspelled `data`,
 * and a command would reach another server.
 */
export function loadDataFolder(sources: SettingSources): string {
  try {
    return loadSettings(sources).data;
  } catch (error) {
    const data = error instanceof SettingsError ? configuredDataFolder(sources) : undefined;
    if (data === undefined) throw error;
    refuseUnknownVariables(sources.env, settingNames());
    return data;
  }
}

const settingNames = () => ({
  env: writtenRows.map(({ env }) => env),
  keys: writtenRows.map(({ key }) => key),
});

/**
 * Checks each setting's name and value like `loadSettings`, but not whether the settings fit together. Throws
 * SettingsError listing the problems.
 */
export function checkEachSetting(sources: SettingSources): void {
  const problems: string[] = [];
  readValues(sources, problems);
  if (problems.length > 0) throw new SettingsError(problems);
}

/**
 * Returns the value of each setting that is valid, and adds a message to `problems` for each invalid setting.
 */
function readValues(sources: SettingSources, problems: string[]): Record<string, unknown> {
  const { flags, env, cwd } = sources;
  const names = settingNames();
  refuseUnknownVariables(env, names);
  const file = flags.config ?? env[CONFIG_VARIABLE];
  const inFile = file === undefined ? new Map<string, SettingInput>() : readYaml(file, sources, names);

  const values: Record<string, unknown> = {};
  // If the data folder is invalid, use `cwd` in its place, so that the error is not repeated for each default
  // that depends on it.
  const data = () => String(values.data ?? cwd);
  for (const row of settingRows) {
    if (row.isPart) values[row.name] = row.initial(resolve(cwd, data()));
    else {
      const inputs = givenInputs(row, sources, inFile);
      values[row.name] = parseFirst(
        row,
        inputs.some(Boolean) ? inputs : [byDefault(row, data(), cwd)],
        problems,
      );
    }
  }
  const as = (values.as ?? 'server') as Settings['as'];
  const lists = givenInputs(machinesRow, sources, inFile);
  const listed = parseFirst({ parse: expandMachines(as) }, lists, problems);
  Object.assign(values, listed);
  if (as === 'key-host') values.servers = { ...(listed?.servers ?? NO_SERVERS), allow: values.keyHostAllow };
  return values;
}

/**
 * Parses all inputs of a setting, and returns the value with the highest precedence. Overridden values must
 * be valid too, because they apply once the overriding value is removed.
 */
function parseFirst<T>(
  { parse, isSecret }: { readonly parse: PathParser<T>; readonly isSecret?: true },
  inputs: readonly (SettingInput | undefined)[],
  problems: string[],
): T | undefined {
  let first: T | undefined;
  for (const found of inputs.filter((input) => input !== undefined).reverse()) {
    try {
      first = parse(found.raw, found.folder);
    } catch (error) {
      if (!(error instanceof NotAllowed)) throw error;
      const value = isSecret ? 'the value' : shown(found.raw);
      problems.push(`${found.place(error.path)}: ${value} is not allowed: ${error.message}`);
    }
  }
  return first;
}

/**
 * Restricts `--dev` to loopback unless `--dev-open` is set, because any client can read and destroy the data.
 */
function refuseOpenDev(settings: Settings): void {
  const host = widestHost(settings);
  if (!settings.dev || settings.devOpen || isLoopback(host)) return;
  throw new SettingsError([
    `dev: with --dev everybody who can connect is the administrator, and other machines may reach ${host}: ` +
      'listen on 127.0.0.1, or allow it with --dev-open, as for a container',
  ]);
}

/**
 * Returns the paths of the operator's files with certificates, keys and passwords. The pre-shared keys of
 * hosts are left out, because they do not exist until the hosts are enrolled.
 */
export const namedFiles = (settings: Settings): readonly string[] =>
  settingRows.flatMap(({ name, isPart, paths }) =>
    isPart ? [] : paths.recoveryFiles(settings[name], settings).map(({ path }) => path),
  );

/** Deep-freezes the settings in place and returns them. */
export function freezeSettings(settings: Settings): Settings {
  const freeze = (value: unknown): void => {
    if (typeof value !== 'object' || value === null) return;
    Object.values(value).forEach(freeze);
    Object.freeze(value);
  };
  freeze(settings);
  return settings;
}

/** The most characters of an invalid value that an error message quotes. */
const SHOWN = 100;
function shown(raw: unknown): string {
  const text = JSON.stringify(raw) ?? 'nothing';
  return text.length > SHOWN ? `${text.slice(0, SHOWN)}...` : text;
}
