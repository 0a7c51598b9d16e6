/**
 * Plans `lockholm init --restore` for a server. The restore starts from the *recovery folder*, which has
 * copies of the seal, the configuration file and the files that it names. `draftRestore` only reads the
 * recovery folder and the flags, so that the operator can review an untrusted folder. `planRestore` then
 * inspects this machine, its database and its buckets. Neither function changes anything.
 */

import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { IDENTITY_FILE } from '@lockholm/backup/inspect';
import { isOffSiteRun, openCopyOfBucket } from '@lockholm/backup/repositories';
import { type PendingRestore, partialFolder, readPendingRestore } from '@lockholm/backup/restore';
import { databasePath } from '@lockholm/base/files/data-files';
import { isMountPoint, isWithin } from '@lockholm/base/files/disks';
import { BucketClient } from '@lockholm/platform/bucket/client';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { connectToStore } from '@lockholm/platform/database/postgres/connect';
import { backupBucket } from '@lockholm/settings/backup';
import { hostsIn } from '@lockholm/settings/machine-entries';
import type { SavedValues } from '@lockholm/settings/saved';
import { loadSettings, type Settings } from '@lockholm/settings/settings';
import type { SettingSources } from '@lockholm/settings/sources';
import { layoutFor } from '../installation/layout.ts';
import { findLeftOutSettings, readSettingsCopy, XKS_LISTEN } from '../installation/settings-copy.ts';
import { asUsageError } from '../installation/settings-file.ts';
import { chooseOnDemandBackupFolder, findChosenOnDemandBackupFolder } from '../setup/beside-backup.ts';
import { type Codes, type HostEnrollment, planEnrollments } from '../setup/enrollments.ts';
import type { Site } from '../setup/plan.ts';
import { checkSite, requireFreePorts, requireWritable } from '../setup/preflight.ts';
import { requirePrivateFile, withEnvironmentProxies } from '../setup/proxy.ts';
import { type Answers, passedSettings } from '../setup/questions.ts';
import {
  type NamedFile,
  recoveryFiles,
  requireTrusted,
  SEAL_COPY,
  SETTINGS_COPY,
} from '../setup/recovery-folder.ts';
import { namesIn } from '../setup/service.ts';
import type { Failure } from '../terminal/failure.ts';
import { announceOutage } from '../terminal/outage.ts';
import { quoteForShell } from '../terminal/output.ts';
import { refusal } from '../terminal/refusal.ts';
import { installSealCommand } from './seal-advice.ts';

/**
 * The configuration from the recovery folder and the flags, before anything that it names is run or
 * contacted.
 */
export interface RestoreDraft extends Site {
  readonly recovery: string;
  /** The file from which the settings were read. */
  readonly config: string;
  /**
   * The off-site copy to restore (`--from`). If it is set, the setting `backup` names a new repository for
   * the restored server.
   */
  readonly copy: string | undefined;
  /** The repository to restore, if the setting `backup` names a new one in its place. */
  readonly former?: string;
  /** The settings that must be changed in the configuration file, by their names in that file. */
  readonly changes: Readonly<Record<string, string>>;
  /**
   * The hosts to enroll before the restore. Their new pre-shared keys are used instead of the copies in the
   * recovery folder.
   */
  readonly enrollments: readonly HostEnrollment[];
  /** The files that the settings name, and that this machine lacks. */
  readonly missingFiles: readonly NamedFile[];
  /**
   * Like `settings`, but with the copies in the recovery folder in place of the files that this machine
   * lacks.
   */
  readonly readable: Settings;
}

export interface RestorePlan extends RestoreDraft {
  readonly backup: string;
  /**
   * The state of the server's data:
   * - `backup`: it must be restored from the backup.
   * - `restored`: an earlier run has restored it.
   * - `survived`: a server has already run on it, so it is kept.
   */
  readonly source: 'backup' | 'restored' | 'survived';
  /** The server's saved settings that replace those of `config`. They are known once the data is restored. */
  readonly saved?: SavedValues;
}

/** Reads the recovery folder and the flags. It runs no program, and opens no connection. Throws Failure. */
export function draftRestore(
  path: string,
  { folder, ...given }: Answers,
  codes: Codes,
  copy: string | undefined,
): RestoreDraft {
  const layout = layoutFor(folder);
  const recovery = resolve(path);
  const other = Object.keys(given).find((key) => passedSettings.every((row) => row.key !== key));
  if (other !== undefined) throw refusal(`--restore takes only settings, and --${other} is not one.`);
  // This machine's own configuration file is preferred, because it is at least as new as the copy.
  const config = existsSync(layout.settings) ? layout.settings : join(recovery, SETTINGS_COPY);
  if (!existsSync(config))
    throw refusal(
      `${recovery} has no ${SETTINGS_COPY}: name the recovery folder that lockholm init wrote. For a tenant’s secrets without it, add --as tenant-hsm-host.`,
    );
  const changes = changesFromFlags(given, recovery, config, config === layout.settings);
  const file = {
    configFolder: dirname(layout.settings),
    ...(config !== layout.settings && { configText: readSettingsCopy(config) }),
  };
  const load = (applied: RestoreDraft['changes']) => loadWithChanges(config, file, applied);
  let settings = load(changes);
  // The flag may only be meant to adapt the address to this machine, so it is no consent to other clients.
  if (settings.xksListen !== null && findLeftOutSettings(config).includes(XKS_LISTEN))
    throw refusal(
      `${config} has unknown xks- settings, which may have restricted the XKS listener’s clients. Restore without --${XKS_LISTEN}, and set it afterwards.`,
    );
  // Loading validates a change, and updates the defaults that depend on it, such as paths in the data folder.
  const change = (key: string, value: string | undefined): void => {
    if (value === undefined) return;
    changes[key] = value;
    settings = load(changes);
  };
  const { entries, enrollments } = planEnrollments(codes, layout, hostsIn(settings));
  if (enrollments.length > 0) change('machines', JSON.stringify(entries));
  change('data', chooseDataSubfolder(settings));
  if (given.seal !== undefined && isWithin(settings.seal, recovery))
    throw refusal(
      `--seal names where the server keeps its seal, which must not be the recovery folder. To restore with that seal, leave out --seal, and first run \`${installSealCommand(settings.seal, join(recovery, SEAL_COPY))}\`.`,
    );
  change('on-demand-backups', replaceOnDemandBackupFolder(load({}), settings));
  const isMissing = (path: string) =>
    !existsSync(path) && enrollments.every(({ keyFile }) => keyFile !== path);
  if (settings.keyHost !== null && isMissing(settings.keyHostKey))
    throw refusal(
      'Run lockholm machine revoke-access on the key host, and then lockholm machine code. Then put echo CODE | before this command, and add --machine -.',
    );
  const missingFiles = recoveryFiles(settings).filter((file) => isMissing(file.path));
  const readable = withCopies(settings, recovery, missingFiles);
  requireTrusted(config);
  return { layout, settings, recovery, config, copy, changes, enrollments, missingFiles, readable };
}

/**
 * Rejects with Failure unless this machine, its database and its buckets allow the restore. `isContinued`
 * means that an earlier run has restored the copy, and may have started and promoted the server.
 */
export async function planRestore(draft: RestoreDraft, isContinued = false): Promise<RestorePlan> {
  const { layout, settings, copy, former, missingFiles, readable } = draft;
  const needsNewRepository = (copy ?? former) !== undefined;
  if (copy !== undefined && !isContinued && !namesIn(copy).includes('points'))
    throw refusal(`${copy} has no backup: name one run of the off-site backup.`);
  const backup = await requireBackup(settings, needsNewRepository);
  checkSite({ layout, settings: withoutFiles(settings, missingFiles) });
  const source = await findSource(readable);
  if (copy !== undefined && source === 'survived' && !isContinued) throw hasDataRefusal(settings, '--from');
  if (needsNewRepository && source !== 'survived') {
    const outer = [settings.data, draft.recovery].find((folder) => isWithin(backup, folder));
    if (outer !== undefined && !isBucketUrl(backup))
      throw refusal(`The new repository needs a place outside ${outer}.`);
    await requireUnusedRepository(readable, backup, copy === undefined ? '--new-backup' : '--backup');
    requireWritable(draft.recovery);
  }
  if (source === 'backup' || !existsSync(layout.unit)) await requireFreePorts({ layout, settings });
  return { ...draft, backup, source };
}

/** Returns the refusal of a flag that needs empty storage. */
export const hasDataRefusal = ({ store, data }: Settings, flag: string): Failure =>
  refusal(
    `${store ?? data} has data, so ${flag} cannot apply. ` +
      (store === null
        ? `To replace that data, stop the server, run \`mv -T ${quoteForShell(data)} ${quoteForShell(`${data}.old`)}\`, and repeat this command.`
        : REPLACE_DATABASE),
  );

export const REPLACE_DATABASE =
  'To replace that data with the backup, stop all nodes, and repeat this command with an empty data folder, and with --store naming an empty database.';

/**
 * Returns the settings that the flags change. Unless the configuration file is this machine's own, they
 * include this environment's proxies, because the new machine may be in another network than the lost one.
 */
function changesFromFlags(given: Answers, recovery: string, config: string, isOwnConfig: boolean) {
  if (isOwnConfig) requirePrivateFile(config, [given['https-proxy'] ?? null, given['http-proxy'] ?? null]);
  const answers = isOwnConfig ? given : withEnvironmentProxies(given);
  const changes: Record<string, string> = { 'recovery-folder': recovery };
  for (const [key, answer = ''] of Object.entries(answers)) changes[key] = answer;
  return changes;
}

/**
 * Returns a subfolder to restore into, if the data folder is an unused mount point. The restore ends by
 * renaming its folder, and a rename cannot replace a mount point.
 */
const chooseDataSubfolder = ({ data }: Settings): string | undefined =>
  isMountPoint(data) && namesIn(data).every(isOfNestedRestore) ? join(data, 'data') : undefined;

/**
 * Returns a new folder for on-demand backups, if `init` chose the one in the configuration file and it is
 * gone. The new folder is beside the current repository, or is the empty string if no folder can be there.
 * Returns undefined if the setting stays as it is.
 */
function replaceOnDemandBackupFolder(inFile: Settings, current: Settings): string | undefined {
  const chosen = findChosenOnDemandBackupFolder(inFile);
  if (chosen === undefined || chosen !== current.onDemandBackups || existsSync(chosen)) return undefined;
  const folder = (current.backup && chooseOnDemandBackupFolder(current.backup)) ?? '';
  return folder === chosen ? undefined : folder;
}

/** Whether a file in a mount point was left by an earlier restore into its subfolder `data`. */
const isOfNestedRestore = (name: string): boolean => name === 'data' || name.startsWith('.data.');

function loadWithChanges(
  config: string,
  file: Pick<SettingSources, 'configFolder' | 'configText'>,
  changes: RestoreDraft['changes'],
): Settings {
  const flags = Object.fromEntries(passedSettings.map(({ name, key }) => [name, changes[key]]));
  return asUsageError(() => loadSettings({ flags: { ...flags, config }, env: {}, cwd: '/', ...file }));
}

/**
 * Returns the settings with each missing file replaced by its copy in the recovery folder. Throws Failure if
 * a copy is missing too.
 */
function withCopies(settings: Settings, recovery: string, missing: readonly NamedFile[]): Settings {
  const seal: NamedFile = { copy: SEAL_COPY, path: settings.seal, setting: 'seal' };
  const files = [...(settings.keyHost !== null || existsSync(settings.seal) ? [] : [seal]), ...missing];
  const lost = files.find(({ copy }) => !existsSync(join(recovery, copy)));
  if (lost !== undefined)
    throw refusal(`The settings name ${lost.path}, but neither it nor ${join(recovery, lost.copy)} exists.`);
  const paths = files.flatMap(({ setting, copy }) => (setting ? [[setting, join(recovery, copy)]] : []));
  return { ...settings, ...Object.fromEntries(paths) };
}

/**
 * Returns the settings without the given files, so that the check of file access skips them. The restore
 * writes those files and sets their owner.
 */
const withoutFiles = (settings: Settings, files: readonly NamedFile[]): Settings => ({
  ...settings,
  ...Object.fromEntries(files.flatMap(({ setting }) => (setting ? [[setting, null]] : []))),
  webIdentityKeys: settings.webIdentityKeys.filter(({ file }) => files.every(({ path }) => path !== file)),
});

async function requireBackup({ backup, data }: Settings, isNew: boolean): Promise<string> {
  if (backup === null) throw refusal('The settings name no backup: give it with --backup.');
  if (isBucketUrl(backup)) return backup;
  if (isOffSiteRun(backup) || (await openCopyOfBucket(backup)))
    throw refusal(`${backup} is a copy, which a server must not write to: name it with --from.`);
  // An earlier run may have named a new repository in the configuration file, and then been interrupted.
  const restoredFrom = (await readEarlierRestore(data))?.path ?? backup;
  if (!isNew && restoredFrom === backup && namesIn(backup).length === 0)
    throw refusal(
      `${backup} has no backup: mount its disk, or name its place with --backup. If that disk is lost too, copy the newest run of the off-site backup to this machine, and name it with --from.`,
    );
  return backup;
}

/**
 * Rejects with Failure unless the location of the backup is empty, or has only the repository of an
 * earlier run, with the last copies that it has carried over. `flag` is the flag that names another place.
 */
async function requireUnusedRepository(settings: Settings, backup: string, flag: string): Promise<void> {
  const isUsed = (name: string) =>
    name !== IDENTITY_FILE && !/^(?:partial|probe|clusters|files)(?:\/|$)/.test(name);
  const used = refusal(
    `The server needs a new repository, but ${backup} is not empty: name another place with ${flag}.`,
  );
  const bucket = backupBucket(settings);
  if (!bucket && namesIn(backup).some(isUsed)) throw used;
  if (!bucket) return;
  const client = new BucketClient(bucket, { onOutage: announceOutage, isNewAddress: true });
  try {
    for await (const { key } of client.list()) if (isUsed(key)) throw used;
  } finally {
    client.close();
  }
}

/**
 * Returns the restore that has filled the data folder, if the server has not completed it yet. The data that
 * `lockholm recover --keep` has kept does not count, because it is not from a backup.
 */
export async function readEarlierRestore(data: string): Promise<PendingRestore | undefined> {
  const pending = await readPendingRestore(data);
  return pending?.store === 'kept' ? undefined : pending;
}

async function findSource(settings: Settings): Promise<RestorePlan['source']> {
  const { data, store, storePasswordFile } = settings;
  if ((await readEarlierRestore(data)) !== undefined) return 'restored';
  const hasSurvived =
    store === null ? existsSync(databasePath(data)) : await isInUse(store, storePasswordFile, data);
  if (hasSurvived) return 'survived';
  if (namesIn(data).length > 0)
    throw refusal(`${data} is not empty: stop the server, and move that folder away.`);
  return 'backup';
}

/**
 * Whether the database has the rows of a server, other than those that an interrupted restore into `data` has
 * loaded.
 */
const isInUse = (url: string, passwordFile: string | null, data: string): Promise<boolean> =>
  connectToStore(url, passwordFile, async (address) => {
    const { Database, isNewDatabase } = await import('@lockholm/platform/database/postgres');
    const { hasData } = await import('@lockholm/platform/database/restore');
    if (existsSync(partialFolder(data)) || (await isNewDatabase(address))) return false;
    const database = new Database(address);
    return hasData(database).finally(() => database.close());
  });
