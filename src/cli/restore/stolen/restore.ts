/**
 * `lockholm init --restore FOLDER --from BACKUP --stolen` replaces a compromised server:
 * docs/operations/incident-response.md. FOLDER is the *recovery folder*, with copies of the seal and the
 * configuration.
 *
 * The attacker has every secret of the old server, so the order of the steps matters:
 *
 * 1. The operator reviews the recovery folder, before anything that it names is run or contacted.
 * 2. The data is restored with the matching seal, and marked as stolen. When the server first starts, for any
 *    reason, it suspends all accounts, records the theft and creates a new CA before it listens. From then
 *    on, the server itself refuses the stolen access keys, and refuses to resume an account that is not
 *    secured. So it is safe to interrupt this command at any step.
 * 3. The server is promoted, with a new and empty backup repository, and its seal is rotated.
 * 4. Only then are new access keys created, because the stolen seal could decrypt keys created earlier.
 *
 * Every step can be repeated, and the same command continues after an interruption
 * (cli/restore/stolen-progress.ts).
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { readPendingRestore } from '@lockholm/backup/restore';
import { randomUUID } from '@lockholm/base/crypto/random';
import { isWithin } from '@lockholm/base/files/disks';
import { readSealState } from '@lockholm/server/key-host/commands';
import { fetchKey } from '../../enrollment/redeem-code.ts';
import { showLeftOutSettings } from '../../installation/settings-copy.ts';
import { describeUnusableCertificates } from '../../setup/certificates.ts';
import { whileServing } from '../../setup/child-commands.ts';
import { adoptKeys } from '../../setup/enrollments.ts';
import type { Answers } from '../../setup/questions.ts';
import { namesIn, writtenFolders } from '../../setup/service.ts';
import { canStart, isRunning, startService } from '../../setup/start-service.ts';
import { listStep, runStep, runSteps } from '../../setup/steps.ts';
import { confirm } from '../../terminal/confirm.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print } from '../../terminal/output.ts';
import { refusal } from '../../terminal/refusal.ts';
import { refuseSavedValues } from '../folder-settings.ts';
import {
  checkOfSeal,
  machineSteps,
  type RestoreOptions,
  refuseSharesForKeyHost,
  restoreData,
} from '../lost-server.ts';
import { repeatRestoreCommand } from '../next-steps.ts';
import { draftRestore, planRestore, type RestoreDraft, type RestorePlan } from '../plan.ts';
import { chooseSavedSettings } from '../saved-settings.ts';
import { type ManualStep, manualStep } from '../step.ts';
import { type Progress, readProgress, saveProgress } from '../stolen-progress.ts';
import { showCompletion, showManualStep } from './next-steps.ts';
import { describeRecoveryFolder } from './review.ts';
import { selectSeal } from './seals.ts';
import { findStolenSecrets } from './secrets.ts';
import { type Completion, hasOnlyFileSlot, secureServer } from './secure-server.ts';

export interface StolenRestore extends RestoreOptions {
  /** The path of the backup to restore (`--from`). */
  readonly copy: string;
  /** Whether the operator trusts the recovery folder without being asked. */
  readonly isConfirmed: boolean;
}

/**
 * Replaces a compromised server, or continues an earlier run. Sets the exit code 3 if a step is left for the
 * operator. If it rejects, the error's message is meant for the operator.
 */
export async function restoreStolenServer(
  recovery: string,
  given: Answers,
  options: StolenRestore,
): Promise<void> {
  const draft = draftRestore(recovery, given, options.codes, options.copy);
  showLeftOutSettings(draft.config);
  refuseSharesForKeyHost(draft.settings, options);
  checkPlaces(draft, options.copy);
  const earlier = await findEarlierRun(draft, options);
  if (earlier === undefined) refuseSavedValues(draft);
  if (options.isDryRun)
    return print([...describeRecoveryFolder(draft), 'Nothing was changed, because of --dry-run.'].join('\n'));
  if (earlier?.recovery !== draft.recovery)
    await confirm(
      describeRecoveryFolder(draft),
      'Do you trust all of this?',
      options.isConfirmed,
      'Nothing was changed. If you trust all of this, repeat the command with --yes.',
    );
  if (earlier !== undefined)
    print(`An earlier run has restored ${earlier.from}. This run keeps that data, and continues.`);
  const plan = await planRestore(draft, earlier !== undefined);
  await checkData(plan, earlier);

  // The service's user must be able to enter new folders. This exposes no secret, because each is written
  // with an explicit mode.
  process.umask(0o022);
  for (const { code, keyFile } of plan.enrollments) await fetchKey(code, keyFile);
  const command = repeatRestoreCommand(plan, options.shareFiles, '--from', options.copy, '--stolen');
  const ofThisRun = { command, recovery: plan.recovery };
  const restored = earlier ?? (await restoreWithMatchingSeal(plan, options, ofThisRun));
  const progress = { ...restored, ...ofThisRun, losses: restored.losses ?? 0 };
  await saveProgress(plan.layout, progress);
  // This takes only longer retention periods from the saved settings of a compromised server.
  const chosen =
    existsSync(plan.layout.settings) && earlier ? plan : await chooseSavedSettings(plan, options.findShares);
  // Skip the step that sets the data's owner if the server has already started. It owns its files by then,
  // and may be changing them.
  const steps = machineSteps(chosen, progress.seal).filter(
    ([what]) => what !== 'data' || plan.source !== 'survived',
  );
  await runSteps(steps, false);
  await adoptKeys(plan, plan.enrollments);

  const outcome = await withServer(plan, () => secureServer(plan, progress.id, options.shareFiles));
  const isUp = await isRunning(plan.settings.data);
  if ('finding' in outcome) return showManualStep(plan, outcome, isUp, progress.command);
  showCompletion(plan, outcome, isUp, progress);
  await rm(plan.layout.stolenRestore);
}

/**
 * Returns the name of the newest recovery point in a backup, or undefined if the backup has no recovery
 * point.
 */
const findNewestRecoveryPoint = (backup: string): string | undefined =>
  namesIn(join(backup, 'points')).toSorted().at(-1);

/**
 * Returns the progress of an earlier run that has restored data. Rejects with Failure if the operator has
 * chosen another backup or time since then. The operator may have done so because the first choice was from
 * after the intrusion.
 */
async function findEarlierRun(
  { layout, settings }: RestoreDraft,
  { copy, at }: StolenRestore,
): Promise<Progress | undefined> {
  const progress = await readProgress(layout);
  if (progress === undefined || namesIn(settings.data).length === 0) return undefined;
  // A missing value is not a difference: the backup may have been deleted, and the command that was printed
  // for continuing has no --at.
  const isSamePoint =
    (findNewestRecoveryPoint(copy) ?? progress.newestPoint) === progress.newestPoint &&
    (at ?? progress.at) === progress.at;
  if (progress.from === copy && isSamePoint) return progress;
  throw refusal(
    `${settings.data} has the data of another backup or time. To start over, stop the server, and move its data, its seal and its new repository away.`,
  );
}

/**
 * Throws Failure if the server would write to the backup that is restored, or if the server's public URL is
 * unknown.
 */
function checkPlaces({ settings, recovery, layout }: RestoreDraft, copy: string): void {
  const inside = [recovery, layout.folder].find((folder) => isWithin(folder, copy));
  if (inside !== undefined)
    throw refusal(
      `The restore would write to ${inside}, but ${copy} must not change. Move that folder out of it.`,
    );
  const written = writtenFolders(settings).find((folder) => isWithin(folder, copy) || isWithin(copy, folder));
  if (written !== undefined)
    throw refusal(
      `The server would write to ${written}, but ${copy} must not change. Move that backup, or name an empty place for the server, for example with --backup.`,
    );
  if (settings.publicUrl === null)
    throw refusal('The new profiles need the server’s address: add --public-url.');
}

const otherRestore = (data: string): Failure =>
  new Failure(`${data} has the data of another restore. Move that folder away.`, EXIT_USAGE);

/**
 * Rejects with Failure unless `data` was restored from `backup`, and its first start will record the theft.
 */
async function requireOwnRestore(data: string, backup: string | undefined): Promise<void> {
  const pending = await readPendingRestore(data);
  if (!pending?.isStolen || pending.path !== backup) throw otherRestore(data);
}

/** Rejects with Failure if this machine has data or a seal that this command did not put there. */
async function checkData({ settings, source }: RestorePlan, earlier: Progress | undefined): Promise<void> {
  const { data, seal, keyHost } = settings;
  if (source === 'restored') await requireOwnRestore(data, earlier?.from);
  // `losses` is saved only once this command has restored the data.
  if (source === 'survived' && earlier?.losses === undefined) throw otherRestore(data);
  // Do not reinstall a missing seal. It may have been rotated, and the recovery folder still has the stolen
  // seal.
  if (source === 'survived' && keyHost === null && !existsSync(seal))
    throw refusal(`The server has already started with ${seal}, which is missing now. Mount its disk.`);
  if (earlier === undefined && keyHost === null && existsSync(seal))
    throw refusal(
      `${seal} exists, and is never overwritten. Use an empty disk. If you trust that seal, and the recovery folder lacks it, move it there as seal.old.`,
    );
}

/**
 * Restores the data with the seal that matches the backup. The progress is saved as soon as that seal is
 * known, before the data folder gets its final name.
 */
async function restoreWithMatchingSeal(
  plan: RestorePlan,
  options: StolenRestore,
  ofThisRun: Pick<Progress, 'command' | 'recovery'>,
): Promise<Progress> {
  const { copy, at } = options;
  const backup = { from: copy, newestPoint: findNewestRecoveryPoint(copy), at };
  let progress: Progress = { id: randomUUID(), ...ofThisRun, ...backup, secrets: findStolenSecrets(plan) };
  const hasKeyHost = plan.settings.keyHost !== null;
  if (hasKeyHost) await saveProgress(plan.layout, progress);
  const check = hasKeyHost
    ? checkOfSeal(plan.readable, options.findShares)
    : selectSeal(plan, options, (seal) => {
        progress = { ...progress, seal };
        return saveProgress(plan.layout, progress);
      });
  const losses = await restoreData(plan, { at, isStolen: true }, check);
  // Check the result, because if an interrupted restore had filled PostgreSQL, this run has only completed
  // that restore. It has then selected no seal, so the saved name is used.
  await requireOwnRestore(plan.settings.data, copy);
  const seal = progress.seal ?? (await readProgress(plan.layout))?.seal;
  if (seal !== undefined) print(`The matching seal is ${join(plan.recovery, seal)}.`);
  return { ...progress, ...(seal !== undefined && { seal }), losses };
}

/**
 * Runs `work` while the server runs. A system service is started, and keeps running. Without a system
 * service, a temporary server listens on a random port. If starting the server may need a person, it returns that
 * step instead.
 */
async function withServer(
  plan: RestorePlan,
  work: () => Promise<ManualStep | Completion>,
): Promise<ManualStep | Completion> {
  const { layout, settings } = plan;
  if (await isRunning(settings.data)) return work();
  const certificates = describeUnusableCertificates(settings, settings);
  if (certificates.length > 0)
    return manualStep([...certificates, 'Do that before you start the server:'].join('\n'));
  if (layout.isSystem && canStart(layout)) {
    await runStep('start', 'lockholm.service', () => startService(plan));
    return work();
  }
  if (settings.keyHost !== null || settings.store !== null || !hasOnlyFileSlot(await readSealState(settings)))
    return manualStep(
      'The server must run for the remaining steps. Start it, and unseal it if it waits for that:',
    );
  listStep('start', 'a temporary server on a random port');
  return whileServing(plan, work);
}
