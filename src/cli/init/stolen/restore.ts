/**
 * `lockholm init --restore FOLDER --from BACKUP --stolen` replaces a compromised server:
 * docs/operations/incident-response.md.
 *
 * The attacker has every secret of the old server, so the order of the steps matters:
 *
 * 1. The operator reviews the recovery folder, before anything that it names is run or contacted.
 * 2. The data is restored with the matching seal, and marked as stolen. The first start, whatever causes it,
 *    then suspends all accounts, records the theft and creates a new CA before the server listens. From that
 *    commit on, the server itself refuses stolen access keys and an early resume, so this command can stop at
 *    any step.
 * 3. The server is promoted onto an empty repository, and its seal is rotated.
 * 4. Only then are new access keys created, because the stolen seal would open earlier ones.
 *
 * Every step can be repeated, and the same command continues after an interruption (progress.ts).
 */

import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { randomUUID } from '../../../base/crypto/random.ts';
import { isWithin } from '../../../base/files/disks.ts';
import { assertDefined } from '../../../base/ids.ts';
import { readPendingRestore } from '../../../server/backup/restore/pending-restore.ts';
import { readSealState } from '../../../server/key-host/commands.ts';
import { confirm } from '../../confirm.ts';
import { fetchKey } from '../../machine/add.ts';
import { print } from '../../output.ts';
import { describeUnusableCertificates } from '../certificates.ts';
import { whileServing } from '../first-start.ts';
import type { Answers } from '../questions.ts';
import {
  checkOfSeal,
  machineSteps,
  type RestoreOptions,
  refuseSharesForKeyHost,
  restoreData,
} from '../restore.ts';
import { draftRestore, planRestore, type RestoreDraft, type RestorePlan, refusal } from '../restore-plan.ts';
import { writtenFolders } from '../service.ts';
import { canStart, isRunning, startService } from '../start-service.ts';
import { listStep, runStep, runSteps } from '../steps.ts';
import { showCompletion, showPause } from './next-steps.ts';
import { findProgress, type Progress, saveProgress } from './progress.ts';
import { describeRecoveryFolder } from './review.ts';
import { selectSeal } from './seals.ts';
import { findStolenSecrets } from './secrets.ts';
import { type Completion, hasOnlyFileSlot, type Pause, pause, secureServer } from './secure-server.ts';

export interface StolenRestore extends RestoreOptions {
  readonly copy: string;
  /** Whether the operator trusts the recovery folder without being asked. */
  readonly isConfirmed: boolean;
}

/** Rejects with an error for the operator. Sets the exit code 3 if something is left that needs a person. */
export async function restoreStolenServer(
  recovery: string,
  given: Answers,
  options: StolenRestore,
): Promise<void> {
  const draft = draftRestore(recovery, given, options.codes, options.copy);
  refuseSharesForKeyHost(draft.settings, options);
  checkPlaces(draft, options.copy);
  const earlier = await findProgress(draft);
  if (options.isDryRun)
    return print([...describeRecoveryFolder(draft), 'Nothing was changed, because of --dry-run.'].join('\n'));
  if (earlier === undefined)
    await confirm(
      describeRecoveryFolder(draft),
      'Do you trust all of this?',
      options.isConfirmed,
      'Nothing was changed. If you trust all of this, repeat the command with --yes.',
    );
  else print(`An earlier run has restored ${earlier.from}. This run keeps that data, and continues.`);
  const plan = await planRestore(draft, earlier !== undefined);
  await checkData(plan, earlier);

  // The service's user must be able to pass through new folders. Every secret has an explicit mode.
  process.umask(0o022);
  for (const { code, keyFile } of plan.admissions) await fetchKey(code, keyFile);
  const progress = earlier ?? (await restoreWithMatchingSeal(plan, options));
  // A server that has started owns its files already, and may be changing them.
  const steps = machineSteps(plan, progress.seal).filter(
    ([what]) => what !== 'data' || plan.source !== 'survived',
  );
  await runSteps(steps, false);

  const outcome = await withServer(plan, () => secureServer(plan, progress.id, options.shareFiles));
  const isUp = await isRunning(plan.settings.data);
  if (outcome.kind === 'pause') return showPause(plan, outcome, isUp, options.shareFiles);
  showCompletion(plan, outcome, isUp, progress.secrets);
  await rm(plan.layout.stolenRestore);
}

/** Throws Failure if the server would write to the backup that is restored, or its address is unknown. */
function checkPlaces({ settings }: RestoreDraft, copy: string): void {
  const written = writtenFolders(settings).find((folder) => isWithin(folder, copy) || isWithin(copy, folder));
  if (written !== undefined)
    throw refusal(
      `The server would write to ${written}, but ${copy} must not change. Move that backup, or name an empty place for the server, for example with --backup.`,
    );
  if (settings.publicUrl === null)
    throw refusal('The new profiles need the server’s address: add --public-url.');
}

/** Rejects with Failure if this machine has data or a seal that this command did not put there. */
async function checkData({ settings, source }: RestorePlan, earlier: Progress | undefined): Promise<void> {
  const { data, seal, keyHost } = settings;
  if (source === 'restored' && !(earlier && (await readPendingRestore(data))?.isStolen))
    throw refusal(`${data} has the data of another restore. Move that folder away.`);
  if (earlier === undefined && keyHost === null && existsSync(seal))
    throw refusal(
      `${seal} exists, and is never overwritten. Use an empty disk. If you trust that seal, and the recovery folder lacks it, move it there as seal.old.`,
    );
}

/** The progress is saved when the seal is known, which is before the restored folder gets its name. */
async function restoreWithMatchingSeal(plan: RestorePlan, options: StolenRestore): Promise<Progress> {
  const start: Progress = { id: randomUUID(), from: options.copy, secrets: findStolenSecrets(plan) };
  const hasKeyHost = plan.settings.keyHost !== null;
  if (hasKeyHost) await saveProgress(plan.layout, start);
  const check = hasKeyHost
    ? checkOfSeal(plan.readable, options.findShares)
    : selectSeal(plan, options, (seal) => saveProgress(plan.layout, { ...start, seal }));
  await restoreData(plan, { at: options.at, isStolen: true }, check);
  const progress = assertDefined(await findProgress(plan), 'progress of the restore');
  if (progress.seal !== undefined) print(`The matching seal is ${join(plan.recovery, progress.seal)}.`);
  return progress;
}

/**
 * Runs `work` while the server runs. A system service is started, and keeps running. Otherwise a temporary
 * server listens on loopback, unless its start may need a person.
 */
async function withServer(
  plan: RestorePlan,
  work: () => Promise<Pause | Completion>,
): Promise<Pause | Completion> {
  const { layout, settings } = plan;
  if (await isRunning(settings.data)) return work();
  const certificates = describeUnusableCertificates(settings, settings);
  if (certificates.length > 0)
    return pause([...certificates, 'Do that before you start the server:'].join('\n'));
  if (layout.isSystem && canStart(layout)) {
    await runStep('start', 'lockholm.service', () => startService(plan));
    return work();
  }
  if (settings.keyHost !== null || settings.store !== null || !hasOnlyFileSlot(await readSealState(settings)))
    return pause(
      'The server must run for the remaining steps. Start it, and unseal it if it waits for that:',
    );
  listStep('start', 'a temporary server on loopback');
  return whileServing(plan, work);
}
