/**
 * `lockholm backup restore`: restores a backup into a new data folder or an empty PostgreSQL database, and
 * prints the commands that start and promote the restored server. The restore itself is in
 * cli/restore/data-folder.ts.
 */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { PendingRestore, RestoreResult } from '@lockholm/backup/restore';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { parseIsoDate } from '@lockholm/base/clock';
import { printable } from '@lockholm/base/text/printable';
import { formatAssignments, type RetentionPeriods } from '@lockholm/settings/saved';
import type { Command } from 'commander';
import { InvalidArgumentError } from 'commander';
import { addStoreOptions } from '../../client/database.ts';
import { filesBeside, findInstalledFile } from '../../installation/layout.ts';
import { readAsRestored } from '../../installation/outdated-copy.ts';
import { findSettingsFile, SYSTEM_FILE } from '../../installation/settings-file.ts';
import {
  type RestoreListener,
  type RestoreSource,
  restoreDataFolder,
  showUnlistedHosts,
} from '../../restore/data-folder.ts';
import { needsNewRepository, rollbackWarnings } from '../../restore/promotion.ts';
import { installSealCommand } from '../../restore/seal-advice.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice, quoteForShell } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';
import {
  addBucketOptions,
  addSealOptions,
  type BackupSettings,
  openCipher,
  openEncrypted,
  openSeal,
  repeatedFlags,
  settingFlags,
} from './bucket.ts';
import { addObjectOptions, objectBucketOf, objectFlags } from './object-options.ts';
import { oldFolderAdvice } from './old-folder.ts';

function defineCommand(backup: Command, settings: BackupSettings) {
  const command = addSealOptions(addBucketOptions(backup.command('restore'), settings), settings)
    .argument(
      '<repository>',
      'a folder with a backup repository or an on-demand backup, or s3://BUCKET/PREFIX',
      parsePath,
    )
    .requiredOption(
      '--data <folder>',
      'the new or empty data folder to restore into; with --store, the data folder of the first node',
    )
    .option(
      '--at <time>',
      'restore the last recovery point at or before this time, such as 2026-11-24T15:45:00Z',
      parseInstant,
    );
  return addStoreOptions(addObjectOptions(command))
    .option(
      '--volume-data <folder>',
      'with --store: a new or empty folder to restore the volumes into, for a new volume host',
      parsePath,
    )
    .option('--json', 'print JSON')
    .summary('Restore a backup into a new data folder or an empty database')
    .description(
      'Restore a backup into a new data folder or an empty database. All accounts of the restored server are suspended until you resume them.',
    )
    .addHelpText(
      'after',
      '\nExit code 3: the backup was restored, but is incomplete (standard error lists what is missing).',
    );
}

type Options = OptionsOf<typeof defineCommand>;

export function registerRestore(backup: Command, settings: BackupSettings): void {
  defineCommand(backup, settings).action(async (folder, options, self) => {
    const { data, at, volumeData } = options;
    const objectBucket = objectBucketOf(options, settings.proxies(settingFlags(self)));
    const configured = settings.store(settingFlags(self));
    const { store, storePasswordFile } = configured;
    if (volumeData !== undefined && store === null)
      throw new Failure('Give --volume-data only with --store.', EXIT_USAGE);
    const source: RestoreSource = {
      location: folder,
      openEncrypted: () => openEncrypted(folder, self, settings),
      openCipher: () => openCipher(self, settings),
      findSeal: () =>
        settings.hasKeyHost(settingFlags(self)) ? undefined : settings.seal(settingFlags(self)),
      openSeal: (point) => openSeal(self, settings, point),
    };
    const target = { at, data, store, storePasswordFile, objectBucket, volumeData };
    // This module is imported late because it loads the services, which other commands do not need.
    const { findLongerSavedPeriods, showChangedProtections } = await import(
      '../../restore/saved-settings.ts'
    );
    const restored = { ...configured, data };
    const findStart = async () =>
      planStart(options, repeatedFlags(self), await findLongerSavedPeriods(restored));
    await restoreDataFolder(source, target, printingListener(options, findStart));
    await showUnlistedHosts(restored);
    await showChangedProtections(restored);
  });
}

/** The flags of `lockholm serve` for the restored server, and the commands to run before it starts. */
interface Start {
  readonly flags: string;
  readonly commands: readonly string[];
}

/**
 * Adds the backup's longer retention periods to the start. They go into the configuration file if there is
 * one, because a flag would last only until the next restart.
 */
function planStart({ config }: Options, flags: string, longer: RetentionPeriods): Start {
  const file = findSettingsFile(config);
  const retention = Object.entries(longer).map(([key, days]) => ` --${key} ${days}`);
  if (file === undefined || retention.length === 0)
    return { flags: flags + retention.join(''), commands: [] };
  const set = `  lockholm admin set ${formatAssignments(longer)} --config ${quoteForShell(resolve(file))}`;
  return { flags, commands: [set] };
}

/**
 * Returns a listener that prints the progress and the result of a restore, and each loss once. It sets the
 * exit code 3 if there are losses.
 */
function printingListener(options: Options, findStart: () => Promise<Start>): RestoreListener {
  const { data, json = false } = options;
  const line = progressLine();
  let shownLosses = 0;
  const showNewLosses = (losses: readonly string[]): void => {
    for (const loss of losses.slice(shownLosses)) printNotice(`LOST: ${printable(loss)}`);
    shownLosses = losses.length;
  };
  return {
    progress: (bytes) => line.show(`${readableSize(bytes)} read`),
    chosen(time, losses) {
      line.end();
      if (!json) print(`Restoring the state of ${isoTime(time)}. Anything later is not in it.`);
      showNewLosses(losses);
    },
    readingEnded: () => line.end(),
    async restored(result, seal) {
      const { pendingRestore, losses, isFinal = false } = result;
      showNewLosses(losses);
      showCompleteness(result, json);
      if (json) printJson(toJson(result, data));
      else print(nextSteps({ ...pendingRestore, isFinal }, seal, options, await findStart()).join('\n'));
      if (losses.length > 0) process.exitCode = EXIT_INCOMPLETE;
    },
  };
}

/** Prints how complete and how recent the restored content is. With `json`, it prints only notices. */
function showCompleteness(result: RestoreResult, json: boolean): void {
  const { lastComplete, isFinal, keepsVolumeHost } = result;
  if (lastComplete !== undefined)
    printNotice(`The last recovery point with all its content: --at ${isoTime(lastComplete)}`);
  if (!json) {
    for (const { VolumeId, RestoredTo } of restoredVolumes(result))
      print(`${printable(VolumeId)} is detached, and has its content of ${RestoredTo}.`);
    if (isFinal) print('The old server was handed over at this recovery point, so no changes were lost.');
  }
  if (keepsVolumeHost)
    printNotice(
      'Volumes and snapshots stay on their host. If that is lost, restore again with --volume-data, into another database.',
    );
}

const restoredVolumes = ({ volumeTimes = {} }: RestoreResult) =>
  Object.entries(volumeTimes).map(([VolumeId, time]) => ({ VolumeId, RestoredTo: isoTime(time) }));

function toJson(result: RestoreResult, data: string) {
  const { pendingRestore, losses, isFinal = false } = result;
  return {
    BackupId: pendingRestore.backup,
    Data: data,
    RestoredTo: isoTime(pendingRestore.time),
    Rollback: pendingRestore.newestPoint === null,
    Final: isFinal,
    Losses: losses,
    Volumes: restoredVolumes(result),
  };
}

/** Parses the value of `--at` into milliseconds since the epoch. Throws InvalidArgumentError. */
export function parseInstant(given: string): number {
  const time = parseIsoDate(given);
  if (time !== undefined && /(?:Z|[+-]\d\d:\d\d)$/.test(given)) return time;
  throw new InvalidArgumentError('Give a time with its zone, such as 2026-11-24T15:45:00Z.');
}

/** The configuration file of a service from `lockholm init`, and the restored folder to switch it to. */
interface FolderSwitch {
  readonly file: string;
  readonly folder: string;
}

/** Returns undefined unless the next start of the service would open another folder than the restored one. */
function findFolderSwitch({ data, config }: Options): FolderSwitch | undefined {
  const found = findSettingsFile(config);
  if (found === undefined) return undefined;
  const [file, folder] = [resolve(found), resolve(data)];
  if (!existsSync(filesBeside(file).unit) || readAsRestored(file, file)?.data === folder) return undefined;
  return { file, folder };
}

/** Whether the next start of a service from `lockholm init` would open the restored folder. */
function isFolderOfService({ data, config }: Options): boolean {
  const file = findSettingsFile(config);
  if (file === undefined || !existsSync(filesBeside(resolve(file)).unit)) return false;
  return readAsRestored(resolve(file), resolve(file))?.data === resolve(data);
}

const switchCommand = ({ file, folder }: FolderSwitch): string =>
  `  lockholm admin set data=${quoteForShell(folder)} --config ${quoteForShell(file)}`;

/**
 * Returns the commands that put the seal of `--seal` where a service from `lockholm init` looks for it. That
 * file may be on a removable disk, and the service does not get the flag.
 */
function installSealSteps({ seal, config, data }: Options): readonly string[] {
  const file = findSettingsFile(config);
  if (seal === undefined || file === undefined || !existsSync(filesBeside(resolve(file)).unit)) return [];
  const configured = readAsRestored(resolve(file), resolve(file), resolve(data))?.seal;
  if (configured === undefined || configured === resolve(seal)) return [];
  const own = file === SYSTEM_FILE ? ` && chown lockholm: ${quoteForShell(configured)}` : '';
  return [`  ${installSealCommand(resolve(seal), configured)}${own}`];
}

/**
 * Returns a warning if this machine has an installed server whose settings, such as its seal and TLS, the
 * printed commands do not use.
 */
function unusedSettingsWarning({ config }: Options): readonly string[] {
  const installed = findSettingsFile(config) === undefined ? findInstalledFile() : undefined;
  if (installed === undefined) return [];
  return [
    'The steps below do not use the settings of this machine’s server, such as its seal and TLS.',
    `To replace that server, restore again into an empty folder, and add --config ${quoteForShell(installed)}`,
  ];
}

/** Returns the lines that report the restore, and explain how to inspect or promote the restored server. */
function nextSteps(
  restore: PendingRestore & { readonly isFinal: boolean },
  seal: string | undefined,
  options: Options,
  { flags, commands }: Start,
): readonly string[] {
  // `generation` is the version of the seal that the backup needs. `isFinal` is true after `backup
  // hand-over`.
  const { path, seal: generation, store, isFinal } = restore;
  const { data, config, volumeData } = options;
  const where = `--data ${quoteForShell(data)}`;
  const configFlag = config === undefined ? '' : ` --config ${quoteForShell(resolve(config))}`;
  const storeFlag = options.store === undefined ? '' : ` --store ${options.store === '' ? "''" : 'URL'}`;
  const serve = `  lockholm serve ${where}${storeFlag}${flags}${configFlag}${objectFlags(options)}`;
  // Start an installed server through systemd. If root started it by hand, it would write files into the
  // repository that the service cannot read.
  const isService = config === SYSTEM_FILE && existsSync(filesBeside(config).unit);
  const start = isService
    ? [
        `  chown -R lockholm: ${quoteForShell(data)}`,
        '  systemctl restart lockholm  # first put any new database or prefix in its settings',
      ]
    : [`${serve} --backup ${quoteForShell(path)} &`, `  lockholm admin wait ${where}`];
  const recover = `  lockholm recover ${where}${configFlag}`;
  const folderSwitch = findFolderSwitch(options);
  const switchFolder = folderSwitch ? [switchCommand(folderSwitch)] : [];
  const prepare = [...switchFolder, ...commands, ...installSealSteps(options)];
  const replace = [...prepare, ...start, recover];
  const restored = [
    store === undefined
      ? `Restored into ${data}.`
      : `The database is restored. Start one node with ${where}; the others wait for it.`,
    ...unusedSettingsWarning(options),
    ...(volumeData === undefined
      ? []
      : [
          `Run lockholm init --as volume-host --data ${quoteForShell(volumeData)} --server ADDRESSES, and on each node the command that it prints.`,
        ]),
    ...(seal === undefined || existsSync(seal)
      ? []
      : [`Put your copy of the seal at ${seal}, with mode 600.`]),
    ...(generation === undefined ? [] : [`It needs generation ${generation} of the seal.`]),
    'All accounts are suspended, so only new access keys work.',
    ...rollbackWarnings(restore),
    '',
  ];
  const copyOut = [
    `To only copy data out, start the restored server beside the old one, and erase the ${store ? 'database' : 'folder'}${objectFlags(options) === '' ? '' : ' and the new prefix'} afterwards:`,
    `${serve} --listen 127.0.0.1:0 --admin-listen ''`,
    '',
  ];
  if (isFinal) return [...restored, 'To take over, unless the hand-over was cancelled:', ...replace];
  return [
    ...restored,
    ...(isFolderOfService(options) ? [] : copyOut),
    ...(needsNewRepository(restore)
      ? [
          'To keep it, stop the old server, start this one with a new repository (docs/reference/backup.md#when-a-restore-needs-a-new-repository), and run:',
          ...prepare,
          recover,
        ]
      : [
          'To replace the old server, stop it, and run:',
          ...replace,
          ...(folderSwitch ? oldFolderAdvice(folderSwitch.file, folderSwitch.folder) : []),
        ]),
  ];
}
