/**
 * Implements `lockholm init --restore`, which sets up the replacement of a lost server from its recovery
 * folder and its backup: docs/operations/recovery.md. The *recovery folder* has copies of the seal,
 * the configuration file and the files that it names.
 *
 * The data is restored first, which proves that the seal matches the backup. The data folder gets its final
 * name only when it is complete, so bad input leaves nothing behind. Each later step can be repeated. The
 * systemd unit is written last, so that systemd cannot start an incomplete server.
 */

import { existsSync } from 'node:fs';
import { mkdir, readFile, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { restoreCommand } from '@lockholm/backup/inspect';
import {
  bucketRepository,
  type ObjectStore,
  RepositoryCipher,
  type WritableRepository,
} from '@lockholm/backup/repositories';
import { explainFullDisk, type PendingRestore, restoreBackup } from '@lockholm/backup/restore';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { printable } from '@lockholm/base/text/printable';
import { type BackupKey, type SealedRecoveryPoint, SHARES_TO_KEY_HOST } from '@lockholm/keys/seal/state';
import { allTables } from '@lockholm/operator/subsystems';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { contentBucketOf } from '@lockholm/s3';
import { checkSealOpens, fetchBackupKey } from '@lockholm/server/key-host/commands';
import type { Settings } from '@lockholm/settings/settings';
import type { FindShares } from '../client/seal-shares.ts';
import { fetchKey } from '../enrollment/redeem-code.ts';
import { DeclarationsFile } from '../installation/declarations-file.ts';
import { setMachines } from '../installation/machine-settings.ts';
import { readSettingsCopy, showLeftOutSettings } from '../installation/settings-copy.ts';
import { describeUnusableCertificates } from '../setup/certificates.ts';
import { adoptKeys, type Codes } from '../setup/enrollments.ts';
import type { Answers } from '../setup/questions.ts';
import { findKnownTheft, SEAL_COPY } from '../setup/recovery-folder.ts';
import { findServiceUser, giveToService } from '../setup/service.ts';
import {
  createRepository,
  ensureFile,
  makePrivate,
  PRIVATE,
  prepareFolders,
  runSteps,
  type Step,
  serviceSteps,
  userSteps,
} from '../setup/steps.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { announceOutage } from '../terminal/outage.ts';
import { print, printNotice, quoteForShell } from '../terminal/output.ts';
import { recordChange } from '../terminal/partial-changes.ts';
import { progressLine, readableSize } from '../terminal/progress.ts';
import { askYesOrNo, terminal } from '../terminal/prompt.ts';
import { connectToRestore, showUnlistedHosts } from './data-folder.ts';
import {
  carryLastCopies,
  checkCurrentRepository,
  chooseNewRepository,
  isRecoveryFolderBehind,
  type NewBackup,
  openRepository,
  updateRecoveryFolder,
} from './new-repository.ts';
import { repeatRestoreCommand, showNextSteps } from './next-steps.ts';
import {
  draftRestore,
  hasDataRefusal,
  planRestore,
  REPLACE_DATABASE,
  type RestorePlan,
  readEarlierRestore,
} from './plan.ts';
import { chooseSavedSettings } from './saved-settings.ts';
import { withSealAdvice } from './seal-advice.ts';
import { readProgress } from './stolen-progress.ts';

export interface RestoreOptions {
  readonly isDryRun: boolean;
  /**
   * The time to restore to, in milliseconds since the epoch. By default, the newest recovery point is
   * restored.
   */
  readonly at: number | undefined;
  /** The path of an off-site backup. It is restored instead of the server's repository, and is only read. */
  readonly copy: string | undefined;
  readonly newBackup: NewBackup;
  /** The one-time codes of `--machine`, which enroll hosts. */
  readonly codes: Codes;
  readonly findShares: FindShares;
  /** The files that `findShares` reads. */
  readonly shareFiles: readonly string[];
}

/** Checks a seal against the backup. Both methods reject if the seal cannot decrypt the recovery point. */
export interface SealCheck {
  /** Opens an encrypted repository: a bucket, or a copy of a bucket. Only the right seal can decrypt it. */
  openEncrypted(store: ObjectStore): Promise<WritableRepository>;
  /** Checks the seal against a recovery point in a folder, and returns its backup key if it was unsealed. */
  checkPoint(point: SealedRecoveryPoint): Promise<BackupKey | undefined>;
}

/** Returns a SealCheck for the seal or the key host that the settings name. */
export const checkOfSeal = (settings: Settings, findShares: FindShares): SealCheck => ({
  openEncrypted: async (store) =>
    bucketRepository(store, new RepositoryCipher(await fetchBackupKey(settings, findShares))),
  async checkPoint(point) {
    const outcome = await checkSealOpens(settings, point, findShares);
    return typeof outcome === 'string' ? undefined : outcome;
  },
});

/**
 * Restores a server, and prints the next steps. If it rejects, the error's message is meant for the operator.
 * Invalid input changes nothing, but may use up the codes of `--machine`.
 */
export async function restoreServer(
  recovery: string,
  given: Answers,
  options: RestoreOptions,
): Promise<void> {
  const draft = draftRestore(recovery, given, options.codes, options.copy);
  showLeftOutSettings(draft.config);
  const unfinished = await readProgress(draft.layout);
  if (unfinished !== undefined)
    throw new Failure(
      `A restore with --stolen is not finished, so nothing was changed. If the server was not compromised, remove ${draft.layout.stolenRestore}. Otherwise continue:\n  ${unfinished.command}`,
      EXIT_USAGE,
    );
  const configured = await planRestore(draft);
  const { source, settings } = configured;
  refuseSharesForKeyHost(settings, options);
  const place = settings.store ?? settings.data;
  const earlier = await readEarlierRestore(settings.data);
  if (source !== 'backup' && options.at !== undefined && !isRestoredTo(earlier, options.at))
    throw hasDataRefusal(settings, '--at');
  // Refuse data that an earlier run restored from another source. That source may have been a repository that
  // an attacker controlled.
  if (earlier !== undefined && draft.copy !== undefined && earlier.path !== draft.copy)
    throw hasDataRefusal(settings, '--from');
  const { hasSuccessor } =
    source === 'backup' && draft.copy === undefined
      ? await checkCurrentRepository(configured, given.backup !== undefined)
      : { hasSuccessor: false };
  await ruleOutAttacker(configured, options);
  let plan = await planRepository(configured, given, options, earlier);
  const seal = checkOfSeal(plan.readable, options.findShares);
  if (earlier !== undefined)
    print(
      `An earlier run has restored the state of ${isoTime(earlier.time)} into ${place}, and that is kept.`,
    );
  if (source === 'survived')
    print(`${place} still has its data, so the backup is not restored.\n${howToReplaceData(plan)}`);
  // The service's user must be able to enter new folders. This exposes no secret, because each is written
  // with an explicit mode.
  process.umask(0o022);
  if (!options.isDryRun) for (const { code, keyFile } of plan.enrollments) await fetchKey(code, keyFile);
  if (source === 'backup' && options.isDryRun)
    print(`The data would be restored from ${plan.copy ?? plan.former ?? plan.backup}.`);
  else if (source === 'backup')
    await restoreData(plan, { ...options, hasSuccessor }, seal).catch((error: unknown) => {
      throw withSealAdvice(error, plan.recovery, plan.readable);
    });
  const pending = await readEarlierRestore(plan.settings.data);
  // Only the restored state shows whether the server can continue its repository.
  if (plan === configured) plan = await planRepository(configured, given, options, pending);
  const chosen = options.isDryRun ? plan : await chooseSavedSettings(plan, options.findShares);
  const steps = machineSteps(chosen, SEAL_COPY, repositorySteps(plan, pending, seal));
  await runSteps(steps, options.isDryRun);
  if (!options.isDryRun) {
    showNextSteps(plan, pending);
  }
  reportUnusableCertificates(plan);
}

/** Returns the plan with a new repository if the server gets one, and otherwise `configured` itself. */
async function planRepository(
  configured: RestorePlan,
  given: Answers,
  { newBackup, codes }: RestoreOptions,
  restored: PendingRestore | undefined,
): Promise<RestorePlan> {
  const change = await chooseNewRepository(configured, newBackup, restored);
  if (change === undefined) return configured;
  const changed = draftRestore(configured.recovery, { ...given, backup: change.place }, codes, undefined);
  return planRestore({ ...changed, former: change.former });
}

/** Asks on a terminal, and rejects with the command for a compromised server if there was an attacker. */
async function ruleOutAttacker(
  plan: RestorePlan,
  { copy, at, shareFiles, isDryRun }: RestoreOptions,
): Promise<void> {
  if (plan.source !== 'backup' || isDryRun || terminal.input.isTTY !== true) return;
  printNotice(
    'This restore keeps the old server’s seal and access keys. If they were stolen, they must be replaced.',
  );
  if (!(await askYesOrNo('Did an attacker have access to the old server or its disks? Type no or yes: ', '')))
    return;
  const flags = [
    ...['--from', copy ?? 'TRUSTED-BACKUP', '--backup', copy === undefined ? 'NEW-REPOSITORY' : plan.backup],
    ...(at === undefined ? [] : ['--at', isoTime(at)]),
    '--stolen',
  ];
  throw new Failure(
    'Nothing was changed. Choose a backup from before the attack, such as a run of the off-site backup: docs/operations/incident-response.md\n' +
      `Then run this, with any other settings that you have just given:\n  ${repeatRestoreCommand(plan, shareFiles, ...flags)}`,
    EXIT_USAGE,
  );
}

const howToReplaceData = ({ settings, layout }: RestorePlan): string =>
  settings.store === null
    ? `To replace that data with the backup, stop the server, and run: ${restoreCommand(settings, { config: layout.settings })}`
    : REPLACE_DATABASE;

/**
 * Throws Failure if the operator has given Shamir shares, although the seal is on a key host, where they must
 * be entered.
 */
export function refuseSharesForKeyHost({ keyHost }: Settings, { shareFiles }: RestoreOptions): void {
  if (shareFiles.length > 0 && keyHost !== null) throw new Failure(SHARES_TO_KEY_HOST, EXIT_USAGE);
}

/**
 * Reports expired or invalid certificates, and sets the exit code 3. They do not stop the restore, because
 * the data must be recoverable without a CA.
 */
function reportUnusableCertificates({ layout, settings, readable }: RestorePlan): void {
  const lines = describeUnusableCertificates(settings, readable);
  if (lines.length === 0) return;
  for (const line of lines) printNotice(`CERTIFICATE: ${line}`);
  printNotice(
    'Do that after the restore and before you start the service (docs/deployment/tls-and-proxies.md#use-your-own-certificate). Then run:\n' +
      `  lockholm serve --check --config ${quoteForShell(layout.settings)}`,
  );
  process.exitCode = EXIT_INCOMPLETE;
}

/** Whether an earlier run has already done a point-in-time restore to `at`, or to an earlier time. */
const isRestoredTo = (pending: PendingRestore | undefined, at: number): boolean =>
  pending?.newestPoint === null && pending.time <= at;

/**
 * Restores the backup into the data folder, and into the database if there is one. Prints the items that the
 * backup lacks, and returns their number.
 */
export async function restoreData(
  { readable, backup, copy, former, recovery }: RestorePlan,
  {
    at,
    isStolen = false,
    hasSuccessor = false,
  }: Pick<RestoreOptions, 'at'> & { readonly isStolen?: boolean; readonly hasSuccessor?: boolean },
  seal: SealCheck,
): Promise<number> {
  const { data, store, storePasswordFile } = readable;
  await using closing = new AsyncDisposableStack();
  const postgres =
    store === null
      ? undefined
      : closing.adopt(await connectToRestore(store, storePasswordFile), (open) => open.close());
  const from = copy ?? former ?? backup;
  const { repository, isEncrypted } = await openRepository(readable, from, seal.openEncrypted, closing);
  const line = progressLine();
  const options = {
    backup: from,
    repository,
    isCopy: copy !== undefined,
    isStolen,
    hasSuccessor,
    knownTheft: findKnownTheft(recovery),
    data,
    at,
    tables: allTables,
    objectBucket: contentBucketOf(readable),
    onOutage: announceOutage,
    isResumable: isBucketUrl(from),
    database: postgres?.database,
    needsNewest: at === undefined,
    needsLaterSettings: true,
    // A repository in a bucket is encrypted, so opening it has already checked the seal.
    ...(!isEncrypted && { openSeal: seal.checkPoint }),
    progress: (bytes: number) => line.show(`${readableSize(bytes)} read`),
  };
  const { pendingRestore, losses, volumeTimes } = await withParentOf(data, () => restoreBackup(options))
    // The disk may have no space even for the folders above the data folder.
    .catch(explainFullDisk(options))
    .finally(() => line.end());
  recordChange(`The data in ${store ?? data}`, 'is restored. Repeat the command to finish the setup.');
  print(`Restored the state of ${isoTime(pendingRestore.time)} into ${store ?? data}.`);
  for (const [id, time] of Object.entries(volumeTimes ?? {}))
    print(`${printable(id)} is detached, and has its content of ${isoTime(time)}.`);
  for (const loss of losses) printNotice(`LOST: ${printable(loss)}`);
  if (losses.length > 0) process.exitCode = EXIT_INCOMPLETE;
  await showUnlistedHosts(readable);
  return losses.length;
}

/** Creates the folders above `path`, and removes them again if `work` fails. */
async function withParentOf<T>(path: string, work: () => Promise<T>): Promise<T> {
  const first = await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  try {
    return await work();
  } catch (error) {
    for (let made = dirname(path); first && made.length >= first.length; made = dirname(made))
      await rmdir(made).catch(() => undefined);
    throw error;
  }
}

/**
 * Returns the steps that set up the machine after the data is restored. `sealCopy` is the name of the seal's
 * file in the recovery folder. `more` are further steps, which run before the service is installed.
 */
export function machineSteps(
  plan: RestorePlan,
  sealCopy = SEAL_COPY,
  more: readonly Step[] = [],
): readonly Step[] {
  const { layout, settings, missingFiles } = plan;
  const seal = settings.keyHost === null ? [{ copy: sealCopy, path: settings.seal }] : [];
  // Install each file once, even if several settings name it.
  const files = [...seal, ...missingFiles].filter(
    ({ path }, index, all) => all.findIndex((file) => file.path === path) === index,
  );
  return [
    ...userSteps(plan),
    ['settings', layout.settings, () => writeSettings(plan)],
    ...files.map(
      ({ copy, path }): Step => [copy === sealCopy ? 'seal' : 'file', path, () => putBack(plan, copy, path)],
    ),
    ['data', settings.data, () => adoptKeys(plan, plan.enrollments).then(() => giveToService(plan))],
    ...((plan.copy ?? plan.former) === undefined
      ? []
      : [['backup', plan.backup, () => createRepository(plan)] as const]),
    ...more,
    // Keep existing systemd units, as on a machine that has lost only a disk.
    ...serviceSteps(plan).filter(([, where]) => !existsSync(where)),
  ];
}

/** Returns the steps that follow a change of the repository. `pending` is absent in a first dry run. */
function repositorySteps(
  plan: RestorePlan,
  pending: PendingRestore | undefined,
  seal: SealCheck,
): readonly Step[] {
  const from = plan.copy ?? plan.former;
  const steps: Step[] = [];
  if (from !== undefined && pending !== undefined)
    steps.push(['last copies', plan.backup, () => carryLastCopies(plan, from, pending, seal.openEncrypted)]);
  if (isRecoveryFolderBehind(plan)) steps.push(['recovery', plan.recovery, () => updateRecoveryFolder(plan)]);
  return steps;
}

/**
 * Writes the configuration file in one step. A repeated run prefers an existing file, so the recovery
 * folder's outdated values must never be in it, even briefly.
 */
async function writeSettings(plan: RestorePlan): Promise<void> {
  const { layout, config, changes, saved } = plan;
  const isNew = config !== layout.settings;
  const file = isNew
    ? new DeclarationsFile(layout.settings, readSettingsCopy(config))
    : await DeclarationsFile.open(layout.settings);
  for (const [key, value] of Object.entries({ ...saved, ...changes }))
    if (Array.isArray(value)) file.setList(key, value);
    else file.set(key, value);
  if (file.has('machines')) setMachines(file, plan.settings);
  await (isNew ? ensureFile(layout.settings, file.validText(), PRIVATE) : file.write());
  await prepareFolders(plan);
}

/**
 * Installs a file from the recovery folder. An existing file is kept, because it may be newer than its copy.
 */
async function putBack(plan: RestorePlan, copy: string, path: string): Promise<void> {
  if (!existsSync(path)) await ensureFile(path, await readFile(join(plan.recovery, copy)), PRIVATE);
  await makePrivate(path, PRIVATE, findServiceUser(plan));
}
