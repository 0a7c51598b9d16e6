/**
 * The steps of `init --restore --stolen` (the replacement of a compromised server) that need a running
 * server: promotion, seal rotation, new root access keys and a restore drill. A step that needs a person
 * is returned instead.
 */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { type SealState, waitingFor } from '@lockholm/keys/seal/state';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import { callOperator, callOperatorIfRunning } from '../../client/operator-client.ts';
import {
  findStepsTarget,
  requestFlags,
  rotateStolenCommand,
  type StepsTarget,
} from '../../client/recovery-steps.ts';
import { waitForRenewal, waitUntilServing } from '../../client/seal-rotation.ts';
import { runAsOperator } from '../../setup/child-commands.ts';
import { SEAL_COPY } from '../../setup/recovery-folder.ts';
import { prepareRecoveryFolder, runStep } from '../../setup/steps.ts';
import { Failure } from '../../terminal/failure.ts';
import { quoteForShell } from '../../terminal/output.ts';
import type { RestorePlan } from '../plan.ts';
import { type ManualStep, manualStep } from '../step.ts';
import { replaceProfiles, saveSeals, saveSettings, saveTheftTime } from './recovery-update.ts';

/** The result of a restore that has replaced the server's own secrets. */
export interface Completion {
  readonly target: StepsTarget;
  /**
   * The suspended accounts for which a new root access key was saved in the recovery folder's credentials
   * file. `otherAccounts` are the remaining suspended accounts.
   */
  readonly ownAccounts: readonly string[];
  readonly otherAccounts: readonly string[];
  readonly status: OperatorOutput<'GetStatus'>;
  /**
   * The checks that have failed, each with its remediation. They do not keep the accounts from being secured.
   */
  readonly problems: readonly string[];
}

/**
 * Whether the seal is unsealed only by a key file, so that no person has to supply or replace a key, PIN or
 * share.
 */
export const hasOnlyFileSlot = ({ Slots }: SealState): boolean => Slots.every(({ Kind }) => Kind === 'file');

/**
 * Promotes the server, rotates its seal, updates the recovery folder (the copies that a restore needs), and
 * tests the new backup. It skips what an earlier run or a person has done. `id` identifies the restore across
 * repeated runs. Rejects with Failure.
 */
export async function secureServer(
  plan: RestorePlan,
  id: string,
  shareFiles: readonly string[],
): Promise<ManualStep | Completion> {
  const { settings, recovery, backup } = plan;
  const { data } = settings;
  const seal = await callOperatorIfRunning(data, 'DescribeSeal', {});
  if (seal?.Sealed) return manualStep(waitingFor(seal));
  const { Theft, Backup, SealState } = await waitUntilServing(data);
  if (Theft === undefined)
    throw new Failure(
      `The server in ${data} reports no compromise. Resume no account, and check: lockholm status`,
    );
  const target = await findStepsTarget(data);
  // A restored server is a drill until it is promoted. With multi-party approval, custodians must approve
  // that.
  if (Backup.Drill && target.hasCustodians) return askForPromotion(target);
  await runStep('promote', backup, () => callOperator(data, 'PromoteServer', { UpToDate: false }));

  if (Theft.Rotated === undefined) {
    const needed = findManualRotation(plan, SealState, target);
    if (needed !== undefined) return needed;
    await runStep('rotate', settings.seal, async () => {
      // The stolen seal must be rotated in any case. That loses no last copy, because `saveSeals` keeps it.
      await callOperator(data, 'RotateSeal', { Stolen: true, LeaveLastCopies: true });
      await waitUntilServing(data);
    });
  }
  const status = await waitUntilServing(data);
  if (status.Theft?.Rotated === undefined)
    throw new Failure('The stolen seal is still in use. Read the server log, and repeat the command.');
  // In a high-availability cluster, a rotation writes the new seal to a separate file, which must be
  // installed.
  const next = settings.keyHost === null ? status.SealState.Next?.Path : undefined;
  if (next !== undefined && !readFileSync(next).equals(readFileSync(settings.seal)))
    return manualStep(
      `${settings.seal} still contains the stolen root key.`,
      `Copy ${next} over the seal on every node, and destroy the next-seal from before the restart.`,
    );

  await runStep('recovery', recovery, async () => {
    await prepareRecoveryFolder(plan);
    await saveTheftTime(plan, Theft.Reported);
    if (settings.keyHost === null) await saveSeals(plan);
    await saveSettings(plan);
  });
  const suspended = status.Backup.SuspendedAccounts;
  // Create no access keys under multi-party approval, where each needs approval and is encrypted to the
  // account's owner.
  const isOwn = (account: string) =>
    !target.hasCustodians && (account === FIRST_ACCOUNT || account === settings.signInAccount);
  const ownAccounts = suspended.filter(isOwn);
  await runStep('profiles', join(recovery, 'credentials'), () => replaceProfiles(plan, ownAccounts, id));

  const problems: string[] = [];
  await waitForRenewal(data).catch(() =>
    problems.push(
      'The server still uses some of its stolen secrets for new data. For the cause: lockholm status',
    ),
  );
  await runStep('drill', backup, async () => {
    const words = drillArguments(plan, shareFiles);
    await runAsOperator(plan, ...words).catch((error: unknown) =>
      problems.push(
        `The new backup is not proved: ${messageOf(error)}\n` +
          `To repeat the test: lockholm ${[...words, '--config', plan.layout.settings].map(quoteForShell).join(' ')}`,
      ),
    );
  });
  const otherAccounts = suspended.filter((account) => !isOwn(account));
  return { target, ownAccounts, otherAccounts, status, problems };
}

/**
 * Returns the arguments of the restore drill. It uses the recovery folder's copy of the seal, so that it
 * tests that copy too.
 */
const drillArguments = (
  { settings, recovery }: RestorePlan,
  shareFiles: readonly string[],
): readonly string[] => [
  'backup',
  'drill',
  ...(settings.keyHost === null ? ['--seal', join(recovery, SEAL_COPY)] : []),
  ...shareFiles.flatMap((file) => ['--share', resolve(file)]),
];

const approvalSteps = (name: string, { data }: StepsTarget): readonly string[] => [
  `lockholm custodians approve ${name}.json --key SSH-KEY  # the requester, and each approver`,
  `lockholm custodians run ${name}.json --data ${quoteForShell(data)}`,
];

const askForPromotion = (target: StepsTarget): ManualStep =>
  manualStep(
    'The custodians must approve the promotion of this server.',
    `lockholm recover --yes --data ${quoteForShell(target.data)}${requestFlags(target, 'promote', 'Restore after a compromise')}`,
    ...approvalSteps('promote', target),
  );

/** Returns the steps of the rotation if it needs a person, and otherwise undefined. */
function findManualRotation(
  { settings }: RestorePlan,
  seal: SealState,
  target: StepsTarget,
): ManualStep | undefined {
  const hasKeyHost = settings.keyHost !== null;
  const hasNodes = settings.store !== null;
  const hasOtherSlots = !hasOnlyFileSlot(seal);
  const reasons = [
    hasOtherSlots && 'the attacker may have the key, PIN or shares of a slot',
    hasKeyHost && 'the key host must permit it',
    hasNodes && 'every node must restart with the new seal',
    target.hasCustodians && 'the custodians must approve it',
  ].filter((reason) => reason !== false);
  if (reasons.length === 0) return undefined;
  const rotate = rotateStolenCommand(target);
  const permit = hasKeyHost
    ? ['On the key host, at most ten minutes before the next step: lockholm seal rotate --permit']
    : [];
  const approvals = approvalSteps('rotate', target);
  return manualStep(
    `You must rotate the seal yourself, because ${reasons.join(', and ')}.`,
    ...(hasOtherSlots
      ? [
          `lockholm seal show --data ${quoteForShell(target.data)}`,
          'Remove each slot that you do not know, and give the others a new key, PIN or shares: docs/deployment/seal-and-auto-unseal.md',
        ]
      : []),
    ...(target.hasCustodians
      ? [rotate, ...approvals.slice(0, -1), ...permit, ...approvals.slice(-1)]
      : [...permit, `${rotate} --yes`]),
    ...(hasNodes
      ? [
          'Install the new seal, stop all nodes, and start them again: docs/deployment/high-availability.md#change-the-seal',
        ]
      : []),
    ...(hasKeyHost ? ['On the key host, with its recovery folder connected: lockholm seal save'] : []),
  );
}
