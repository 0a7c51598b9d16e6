/** `lockholm admin set`: validates changes to settings, and writes them to the configuration file. */

import { dirname } from 'node:path';
import { listOf } from '@lockholm/base/text/comma-list';
import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { describeMissingNames, findMissingNames } from '@lockholm/operator/tls/server-names';
import { loadSettings, type Settings } from '@lockholm/settings/settings';
import { writtenRows } from '@lockholm/settings/table';
import type { Command } from 'commander';
import { findFileToChange } from '../../client/file-to-change.ts';
import { DeclarationsFile } from '../../installation/declarations-file.ts';
import { filesBeside } from '../../installation/layout.ts';
import { loadSettingsFile, setMachines } from '../../installation/machine-settings.ts';
import { findHarm, readAsRestored } from '../../installation/outdated-copy.ts';
import { asUsageError } from '../../installation/settings-file.ts';
import { requirePrivateFile } from '../../setup/proxy.ts';
import { commandsForNewFolders } from '../../setup/service.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printNotice, quoteForShell } from '../../terminal/output.ts';
import { reloadServer } from './reload.ts';

/** Registers `admin set`. `lockholm doctor` suggests this command to fix a setting. */
export function registerSet(admin: Command): void {
  admin
    .command('set')
    .summary('Change settings in the configuration file')
    .description(
      'Change settings in the configuration file. The file is written only if the new configuration is valid.',
    )
    .argument(
      '<name=value...>',
      'the settings to change, such as log-level=debug; hsm-allow-list+=NETWORK adds to that list; paths are relative to the configuration file',
    )
    .option('--config <file>', 'the configuration file (LOCKHOLM_CONFIG; default: ./lockholm.yaml)')
    .option('--reload', 'also make the running server reload the file')
    .action(async (pairs, { config, reload }) => {
      const path = await findFileToChange({ config }, process.env);
      const file = await DeclarationsFile.open(path);
      const changes = pairs.map((pair) => parseChange(pair, file));
      const settings = validateChanges(path, file.isNew, changes);
      const before = file.isNew ? undefined : readAsRestored(path, path);
      await requireCertifiedNames(before, settings);
      await writeChanges(file, changes, settings);
      const canReload = showHowToApply(file, changes, settings, reload === true);
      if (before?.recoveryFolder) warnIfRecoveryFolderOutdated(before, settings);
      if (reload && canReload) await reloadServer(settings.data, path);
      else if (reload) process.exitCode = EXIT_INCOMPLETE;
    });
}

/** The definition of a setting, with its new value. */
type Change = ReturnType<typeof parseChange>;

/**
 * Returns the settings that the changed file would have. Throws Failure if they are invalid, or if other
 * users could read a proxy's password in the file.
 */
function validateChanges(path: string, isNewFile: boolean, changes: readonly Change[]): Settings {
  if (changes.filter(({ key }) => key === 'hsm-allow-list').length > 1)
    throw new Failure('Name hsm-allow-list once, and separate its networks with commas.', EXIT_USAGE);
  const flags = Object.fromEntries(changes.map(({ name, value }) => [name, value]));
  if (!isNewFile) flags.config = path;
  const settings = asUsageError(() => loadSettings({ flags, env: {}, cwd: dirname(path) }));
  const proxyUrls = changes
    .filter(({ name }) => name === 'httpsProxy' || name === 'httpProxy')
    .map(({ value }) => value);
  if (!isNewFile) requirePrivateFile(path, proxyUrls);
  return settings;
}

/**
 * Throws Failure if the change adds a name that needs a new CA. A missing wildcard only gets a notice, because
 * `s3-domain` also lists aliases under which no client puts a bucket.
 */
async function requireCertifiedNames(before: Settings | undefined, after: Settings): Promise<void> {
  // A user who may change the file need not have access to the data folder. The server warns at its start.
  const find = (settings: Settings) => findMissingNames(settings).catch((): readonly string[] => []);
  const known = before ? await find(before) : [];
  const names = (await find(after)).filter((name) => !known.includes(name));
  if (names.length === 0) return;
  const replace = `lockholm admin ca replace --data ${quoteForShell(after.data)}`;
  if (names.every((name) => name.startsWith('*.')))
    return printNotice(`${describeMissingNames(names)} If clients use such names, run: ${replace}`);
  throw new Failure(
    `${describeMissingNames(names)} Nothing was changed. To go ahead, run this command, and then repeat yours:\n  ${replace}`,
    EXIT_USAGE,
  );
}

async function writeChanges(
  file: DeclarationsFile,
  changes: readonly Change[],
  settings: Settings,
): Promise<void> {
  for (const { key, value } of changes) file.set(key, value);
  if (changes.some(({ key }) => key === 'machines')) setMachines(file, settings);
  await file.write();
}

/**
 * Prints whether the changes need a reload or a restart, and the commands that prepare new folders. Returns
 * whether a reload is enough.
 */
function showHowToApply(
  { path, isNew }: DeclarationsFile,
  changes: readonly Change[],
  settings: Settings,
  willReload: boolean,
): boolean {
  const isMove = changes.some(({ paths }) => paths.isWritten);
  const commands = isMove ? commandsForNewFolders({ layout: filesBeside(path), settings }) : [];
  // systemd sets up its sandbox when the service starts, so a reload cannot grant access to a new folder.
  const canReload = commands.length === 0 && changes.every(({ reloads }) => reloads);
  const next = canReload
    ? `run: lockholm admin reload --config ${quoteForShell(path)}`
    : 'restart the server.';
  print(`${isNew ? 'Created' : 'Changed'} ${path}.${canReload && willReload ? '' : ` To apply it, ${next}`}`);
  if (commands.length > 0) print(`Before that, let the service write there:\n  ${commands.join('\n  ')}`);
  return canReload;
}

/** Warns if the change outdates the recovery folder, which holds what a restore needs besides the backup. */
function warnIfRecoveryFolderOutdated(before: Settings, after: Settings): void {
  const harm = findHarm(before, after);
  if (harm !== undefined)
    printNotice(`Connect the recovery folder and run lockholm doctor, because ${harm.text}.`);
}

/** Returns the file's list of networks for a setting, with `added` at its end. */
function extendList(file: DeclarationsFile, key: string, added: string): string {
  if (key !== 'hsm-allow-list')
    throw new Failure(`Only hsm-allow-list takes +=. Write ${key}=VALUE.`, EXIT_USAGE);
  const present = file.isNew ? [] : loadSettingsFile(file.path).hsmAllowList;
  return [...new Set([...present, ...listOf(added)])].join();
}

function parseChange(pair: string, file: DeclarationsFile) {
  const [name = '', ...value] = pair.split('=');
  const key = name.replace(/\+$/, '');
  const rows = writtenRows.filter(({ takes }) => takes !== undefined);
  const row = rows.find((each) => each.key === key);
  const given = value.join('=');
  if (row !== undefined && value.length > 0)
    return { ...row, value: key === name ? given : extendList(file, key, given) };
  const problem = row
    ? `needs a value: ${key}=VALUE`
    : `is not a setting${didYouMean(
        key,
        rows.map((each) => each.key),
      )}`;
  throw new Failure(`${key} ${problem}. To list the settings: lockholm serve --help-all`, EXIT_USAGE);
}
