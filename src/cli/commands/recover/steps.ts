/**
 * The steps of `lockholm recover` on a running server: accept database rows that contradict the audit log,
 * begin a new audit log, promote a restored server, resume its accounts, and claim a storage bucket that
 * another copy of the server has used. If the server requires multi-party approval, each step needs it.
 */

import { writeRequest } from '../../client/approval-request.ts';
import { configuredCommandLine } from '../../client/command-line.ts';
import { callOperator, OperatorFailure } from '../../client/operator-client.ts';
import type { FindShares } from '../../client/seal-shares.ts';
import { filesBeside } from '../../installation/layout.ts';
import type { Step, StepOptions } from '../../restore/step.ts';
import { findProgress, type Progress } from '../../restore/stolen-progress.ts';
import { givenCodes } from '../../setup/enrollments.ts';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { printNotice } from '../../terminal/output.ts';
import { terminal } from '../../terminal/prompt.ts';
import { describeNewLog, findResumable, promotionStep, resumptionStep } from '../backup/promotion-steps.ts';
import { findRowStep, RESTART } from './rows.ts';
import { findVolumeStep } from './volumes.ts';

/** The health problems that a new audit log resolves. */
const LOG_PROBLEMS: readonly string[] = ['CheckpointFailing', 'WitnessDisagrees'];

/** Adds the options for decisions that `--yes` alone does not make. */
export const addDecisionOptions = optionGroup((command) =>
  command
    .option(
      '--rows <digest>',
      'restore or accept the refused and damaged rows that were listed with this digest',
    )
    .option(
      '--resume',
      'resume the accounts after a rollback or a restore from an off-site backup, although revoked access may work again',
    )
    .option('--keep', 'keep the database as it is, and accept that later changes are lost')
    .option(
      '--claim-bucket',
      'take ownership of a disputed bucket; use this only if no other copy of the server will run again',
    )
    .option(
      '--accept-volume <id>',
      'keep a volume that is older than its backup or damaged, and erase its better copy from the backup',
    )
    .option('--new-log', 'accept the audit log as it is, even if the server finds nothing wrong with it'),
);

type Decisions = OptionsOf<typeof addDecisionOptions> &
  StepOptions & { readonly share?: readonly string[] | undefined; readonly findShares: FindShares };

/** Returns the steps that are due, in order. Rejects with a Failure if only a restart is due. */
export async function findSteps(data: string, decided: Decisions): Promise<readonly Step[]> {
  const rows = await callOperator(data, 'CheckRows', {});
  const rowStep = findRowStep(data, rows, decided.rows);
  // Restore rows from the backup before any other step, because a missing row can be the cause of the other
  // problems.
  if (rowStep !== undefined && rows.Rows.some(({ InBackup }) => InBackup))
    return [beforeOtherSteps(data, rowStep, decided)];
  const accept = rowStep === undefined ? [] : [rowStep];
  const all = await findProblems(data);
  const problems = all
    .filter(({ Kind }) => LOG_PROBLEMS.includes(Kind))
    .map(({ Summary, Detail }) => `${Summary} (${Detail})`)
    .concat(all.some(({ Kind }) => Kind === 'DataDamaged') ? await findLostTiles(data) : []);
  const dispute = all.find(({ Kind }) => Kind === 'ObjectBucketDisputed');
  const newLog = problems.length > 0 || decided.newLog ? [beginNewLog(data, problems)] : [];
  // Normally begin the new log first, because accepting rows may need the cosignatures of the log's
  // witnesses. The exception is a refused row of the table `setting`, which stores the log's ID.
  const isIdRefused = rows.Rows.some(({ Table }) => Table === 'setting');
  const steps = [
    ...(isIdRefused ? [...accept, ...newLog] : [...newLog, ...accept]),
    ...(await findRestoreStep(data, decided)),
    ...(dispute ? [claimBucket(data, dispute.Detail, decided)] : []),
    ...(all.some(({ Kind }) => Kind === 'VolumeDataLost' || (Kind === 'DataDamaged' && !rows.RecoveryMode))
      ? await findVolumeStep(data, decided.acceptVolume)
      : []),
  ];
  if (steps.length === 0 && rows.RecoveryMode)
    throw new Failure(
      `No row is refused now, but the server still serves only its operator. ${RESTART} Then run this command again.`,
    );
  return steps;
}

/**
 * Returns the server's problems. It first has the server sign a checkpoint of the audit log, because the
 * status shows only whether the last attempt to sign succeeded.
 */
async function findProblems(data: string) {
  const failure = await callOperator(data, 'CreateCheckpoint', {}).then(
    () => undefined,
    (error: unknown) => (error instanceof OperatorFailure ? error : Promise.reject(error)),
  );
  const { Problems } = await callOperator(data, 'GetStatus', {});
  if (failure?.code !== 'CheckpointDelayedException') return Problems;
  printNotice(`${failure.message} A new log would not help. Signing resumes when that cause has ended.`);
  return Problems.filter(({ Kind }) => Kind !== 'CheckpointFailing');
}

/** Returns a message for each permanently lost part (tile) of the audit log's Merkle tree. */
async function findLostTiles(data: string): Promise<readonly string[]> {
  const { Damage } = await callOperator(data, 'DescribeScrub', {});
  return Damage.filter(({ Kind, State }) => Kind === 'tiles' && State === 'lost').map(
    ({ Name }) => `Older checkpoints may no longer verify, because ${Name} are lost.`,
  );
}

const claimBucket = (data: string, url: string, decided: Decisions): Step => ({
  finding: `Another copy of this server has used ${url}, or its marker is gone. Nothing is deleted there.`,
  remedy:
    'This makes this server the owner. Other copies may then lose their objects, so stop them permanently first. It needs --claim-bucket.',
  async run(options) {
    // Require the explicit flag, because the dispute may have begun after the operator read the findings.
    if (!decided.claimBucket)
      throw new Failure(
        'The bucket was not claimed. If no other copy will ever run again, add --claim-bucket.',
      );
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'ClaimStorage', {}, options)) return false;
    await callOperator(data, 'ClaimStorage', {});
    return true;
  },
});

/** Makes a step that has hidden the others report whether any are left. */
const beforeOtherSteps = (data: string, step: Step, decided: Decisions): Step => ({
  ...step,
  async run(options) {
    if (!(await step.run(options))) return false;
    if ((await findSteps(data, decided)).length === 0) return true;
    printNotice(`For the next step, run: ${configuredCommandLine(data, 'recover')}`);
    return false;
  },
});

/** Returns the next step of a restore that needs a confirmation, if there is one. */
async function findRestoreStep(data: string, decided: Decisions): Promise<readonly Step[]> {
  const { Restore, Promotion } = await callOperator(data, 'DescribeRecovery', {});
  if (Restore === undefined) return [];
  // A `--yes` that was given for another decision must not promote a rehearsal, or resume its accounts.
  const { rows, newLog, claimBucket, acceptVolume } = decided;
  if (!Restore.IsRecovery && (rows ?? newLog ?? claimBucket ?? acceptVolume) !== undefined) return [];
  const { SettingsFile } = await callOperator(data, 'GetStatus', {});
  const progress = decided.request === undefined ? await findProgress(SettingsFile) : undefined;
  if (progress !== undefined) return [continueAfterTheft(SettingsFile, progress, decided)];
  const { resume = false, yes } = decided;
  if (Promotion !== undefined) return [promotionStep(data, { Restore, Promotion }, resume)];
  const accounts = await findResumable(data);
  // The operator may have chosen to keep them suspended, so `--yes` alone does not resume them.
  const isProposed = decided.request === undefined && (resume || (!yes && terminal.input.isTTY));
  return accounts.length > 0 && isProposed ? [resumptionStep(data, Restore, accounts)] : [];
}

const continueAfterTheft = (
  settingsFile: string,
  { recovery, from }: Progress,
  { share = [], findShares }: Decisions,
): Step => ({
  finding: 'The restore with --stolen is not finished.',
  remedy: `This continues it. It needs the recovery folder ${recovery}.`,
  async run() {
    // This import is late because it loads all services.
    const { restoreStolenServer } = await import('../../restore/stolen/restore.ts');
    const { isSystem, folder } = filesBeside(settingsFile);
    const options = {
      copy: from,
      at: undefined,
      newBackup: undefined,
      codes: await givenCodes(undefined, undefined),
    };
    await restoreStolenServer(recovery, isSystem ? {} : { folder }, {
      ...options,
      findShares,
      shareFiles: share,
      isDryRun: false,
      isConfirmed: false,
    });
    // The accounts have yet to be secured.
    return false;
  },
});

const beginNewLog = (data: string, problems: readonly string[]): Step => ({
  finding: problems.join('\n') || 'The server finds nothing wrong with its log.',
  remedy:
    'This ends the log, and begins a new one from its events as they are. Tenants’ checks and custody reports will warn of it, ' +
    'and open requests for approval become void. Run lockholm audit verify first, and keep a copy of the data as evidence.',
  async run(options) {
    if (await writeRequest(data, 'BeginNewLog', {}, options)) return false;
    await callOperator(data, 'BeginNewLog', {});
    printNotice(await describeNewLog(data));
    printNotice('Tell the tenants why.');
    printNotice(
      'If the data was put back, revoked access works again, so have them repeat their revocations.',
    );
    return true;
  },
});
