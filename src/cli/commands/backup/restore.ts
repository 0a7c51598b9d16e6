/**
 * `lockholm backup restore`: restores a backup into a new data folder or an empty PostgreSQL database, and
 * prints the commands that start and promote the restored server. The restore itself is in
 * server/durability/backup/restore/.
 */
import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { Command } from 'commander';
import { InvalidArgumentError } from 'commander';
import { isoTime } from '../../../base/aws/operator-shapes.ts';
import { printable } from '../../../base/text/printable.ts';
import type { SealedRecoveryPoint } from '../../../keys/seal/state.ts';
import { bucketRepository, isOffSiteRun } from '../../../server/durability/backup/repositories.ts';
import type { PendingRestore } from '../../../server/durability/backup/restore/index.ts';
import { isBucketUrl } from '../../../server/platform/bucket/settings.ts';
import { addStoreOptions } from '../../client/database.ts';
import { filesBeside, findInstalledFile } from '../../installation/layout.ts';
import { readAsRestored } from '../../installation/outdated-copy.ts';
import { findSettingsFile, SYSTEM_FILE } from '../../installation/settings-file.ts';
import { connectToRestore } from '../../restore/data-folder.ts';
import { PREDATES_THEFT, promotionCommands, UP_TO_DATE_ADVICE } from '../../restore/promotion.ts';
import { findKnownTheft } from '../../setup/recovery-folder.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson, printNotice, quoteForShell } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';
import {
  addBucketOptions,
  addSealOptions,
  type BackupSettings,
  checkSeal,
  openCipher,
  openEncrypted,
  repeatedFlags,
  settingFlags,
} from './bucket.ts';
import { addObjectOptions, objectBucketOf, objectFlags } from './object-options.ts';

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
    const { data, at, volumeData, json } = options;
    const objectBucket = objectBucketOf(options, settings.proxies(settingFlags(self)));
    const { store, storePasswordFile } = settings.store(settingFlags(self));
    if (volumeData !== undefined && store === null)
      throw new Failure('Give --volume-data only with --store.', EXIT_USAGE);
    // The backup is opened first, because connecting creates the tables of a new database.
    const client = await openEncrypted(folder, self, settings);
    await using closing = new AsyncDisposableStack();
    const postgres =
      store === null
        ? undefined
        : closing.adopt(await connectToRestore(store, storePasswordFile), (open) => open.close());
    const seal = settings.hasKeyHost(settingFlags(self)) ? undefined : settings.seal(settingFlags(self));
    const repository = client && bucketRepository(client, await openCipher(self, settings));
    // These modules are imported late because they load the services, which other commands do not need.
    const { restoreBackup } = await import('../../../server/durability/backup/restore/index.ts');
    const { allTables: tables } = await import('../../../server/operator/subsystems.ts');
    const line = progressLine();
    let shown = 0;
    const showLosses = (losses: readonly string[]): void => {
      for (const loss of losses.slice(shown)) printNotice(`LOST: ${printable(loss)}`);
      shown = losses.length;
    };
    const {
      pendingRestore,
      losses,
      lastComplete,
      isFinal = false,
      volumeTimes = {},
      keepsVolumeHost,
    } = await restoreBackup({
      backup: client?.url ?? resolve(folder),
      repository,
      isCopy: !isBucketUrl(folder) && (client !== undefined || isOffSiteRun(folder)),
      knownTheft: seal === undefined ? undefined : findKnownTheft(dirname(seal)),
      data,
      tables,
      at,
      objectBucket,
      database: postgres?.database,
      volumeData,
      // Check the seal only for a repository in a folder. An encrypted repository opens only with the right
      // seal.
      ...(client === undefined && {
        checkSeal: (point: SealedRecoveryPoint) => checkSeal(self, settings, point),
      }),
      progress: (bytes) => line.show(`${readableSize(bytes)} read`),
      chosen(time, known) {
        line.end();
        if (!json) print(`Restoring the state of ${isoTime(time)}. Anything later is not in it.`);
        showLosses(known);
      },
    }).finally(() => line.end());
    showLosses(losses);
    if (lastComplete !== undefined)
      printNotice(`The last recovery point with all its content: --at ${isoTime(lastComplete)}`);
    const Volumes = Object.entries(volumeTimes).map(([VolumeId, time]) => ({
      VolumeId,
      RestoredTo: isoTime(time),
    }));
    for (const { VolumeId, RestoredTo } of json ? [] : Volumes)
      print(`${printable(VolumeId)} is detached, and has its content of ${RestoredTo}.`);
    if (isFinal && !json)
      print('The old server was handed over at this recovery point, so no changes were lost.');
    if (keepsVolumeHost)
      printNotice(
        'Volumes and snapshots stay on their host. If that is lost, restore again with --volume-data, into another database.',
      );
    if (json)
      printJson({
        BackupId: pendingRestore.backup,
        Data: data,
        RestoredTo: isoTime(pendingRestore.time),
        Rollback: pendingRestore.newestPoint === null,
        Final: isFinal,
        Losses: losses,
        Volumes,
      });
    else print(nextSteps({ ...pendingRestore, isFinal }, seal, options, repeatedFlags(self)).join('\n'));
    if (losses.length > 0) process.exitCode = EXIT_INCOMPLETE;
  });
}

/** Parses the value of `--at` into milliseconds since the epoch. Throws InvalidArgumentError. */
export function parseInstant(given: string): number {
  const time = Date.parse(given);
  if (/^\d{4}-\d\d-\d\dT[\d:.]{5,18}(?:Z|[+-]\d\d:\d\d)$/.test(given) && Number.isFinite(time)) return time;
  throw new InvalidArgumentError('Give a time with its zone, such as 2026-11-24T15:45:00Z.');
}

/**
 * Returns the command that switches a service from `lockholm init` to the restored folder, if its
 * configuration names another folder. Without that command, the next start of the service would open the old
 * data.
 */
function switchFolderCommands({ data, config }: Options): readonly string[] {
  const found = findSettingsFile(config);
  if (found === undefined) return [];
  const [file, folder] = [resolve(found), resolve(data)];
  if (!existsSync(filesBeside(file).unit) || readAsRestored(file, file)?.data === folder) return [];
  return [`  lockholm admin set data=${quoteForShell(folder)} --config ${quoteForShell(file)}`];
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
  flags: string,
): readonly string[] {
  // `generation` is the version of the seal that the backup needs. `isFinal` is true after `backup
  // hand-over`.
  const { newestPoint, path, time, seal: generation, store, isFinal } = restore;
  const { data, config, volumeData } = options;
  const where = `--data ${quoteForShell(data)}`;
  const storeFlag = options.store === undefined ? '' : ` --store ${options.store === '' ? "''" : 'URL'}`;
  const serve = `  lockholm serve ${where}${storeFlag}${flags}${config === undefined ? '' : ` --config ${quoteForShell(resolve(config))}`}${objectFlags(options)}`;
  // Start an installed server through systemd. If root started it by hand, it would write files into the
  // repository that the service cannot read.
  const isService = config === SYSTEM_FILE && existsSync(filesBeside(config).unit);
  const start = isService
    ? [
        `  chown -R lockholm: ${quoteForShell(data)}`,
        '  systemctl restart lockholm  # first put any new database or prefix in its settings',
      ]
    : [`${serve} --backup ${quoteForShell(path)} &`, `  lockholm admin wait ${where}`];
  const promote = promotionCommands(restore, ` ${where}`, 'promote.json').map((line) => `  ${line}`);
  const switchFolder = switchFolderCommands(options);
  const replace = [...switchFolder, ...start, ...promote];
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
    ...(restore.predatesTheft ? [PREDATES_THEFT] : []),
    '',
  ];
  if (isFinal) return [...restored, 'To take over, unless the hand-over was cancelled:', ...replace];
  return [
    ...restored,
    `To only copy data out, start the restored server beside the old one, and erase the ${store ? 'database' : 'folder'}${objectFlags(options) === '' ? '' : ' and the new prefix'} afterwards:`,
    `${serve} --listen 127.0.0.1:0 --admin-listen ''`,
    '',
    ...(newestPoint === null
      ? [
          'This is a point-in-time restore: revoked access and destroyed keys are back, and later keys and locks are gone.',
          'To keep it, stop the old server, start this one with a new repository (docs/operations/backup-and-restore.md), and run:',
          ...switchFolder,
          ...promote,
        ]
      : [
          `To replace the old server, if no key or right was revoked on it after ${isoTime(time)}:`,
          ...replace,
          ...UP_TO_DATE_ADVICE,
        ]),
  ];
}
