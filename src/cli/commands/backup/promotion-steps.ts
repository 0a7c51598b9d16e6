/**
 * The steps that promote a restored server and resume its accounts. Both need an explicit confirmation,
 * because a restore can be a rehearsal, or an imitation by an attacker who can write to the data folder.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { restoredTimeText } from '@lockholm/backup/inspect';
import { printable } from '@lockholm/base/text/printable';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import { writeRequest } from '../../client/approval-request.ts';
import { commandLine, configuredCommandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import { findStepsTarget, requestFlags } from '../../client/recovery-steps.ts';
import type { Step, StepOptions } from '../../restore/step.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import { ask, askYesOrNo, terminal } from '../../terminal/prompt.ts';
import { describePreview, laterCalls } from '../account/resume.ts';

type Described = OperatorOutput<'DescribeRecovery'>;
type Recovery = { readonly [Name in keyof Described]-?: NonNullable<Described[Name]> };
export type Restore = Recovery['Restore'];

const POLL_MS = 1000;

const IF_ATTACKED =
  'If an attacker may have the access keys, or if nobody ran this restore, resume no account: docs/operations/incident-response.md';

/** Whether the operator is asked. `--yes` answers for a script. */
const isAsked = ({ yes }: StepOptions): boolean => !yes && terminal.input.isTTY === true;

/**
 * Whether `--yes` resumes the accounts without `--resume`. After a rollback, or from an off-site copy, revoked
 * access is likely to come back.
 */
const isResumedByYes = ({ IsRollback, IsRecovery }: Restore): boolean => !IsRollback && !IsRecovery;

/** The effect of the promotion on the accounts. */
type Outcome = 'up-to-date' | 'resume' | 'review';

/** `resumes` is the value of `--resume`. */
export function promotionStep(data: string, { Restore, Promotion }: Recovery, resumes: boolean): Step {
  const { UpToDate, IsRecovery } = Restore;
  const proposed = UpToDate ? 'up-to-date' : resumes || isResumedByYes(Restore) ? 'resume' : 'review';
  const stops = Promotion.IsContinued ? ', and stops any other that writes to its repository' : '';
  const effects = {
    'up-to-date': 'Nothing was lost, so all accounts are resumed.',
    resume:
      'Any later changes are lost. With --yes, the accounts are resumed, so access that was revoked later works again.',
    review: 'Any later changes are lost, including revocations. With --yes, the accounts stay suspended.',
  };
  return {
    ...(IsRecovery && { isAnnounced: true }),
    isInteractive: true,
    finding: `The server now has the state of ${restoredTimeText(Restore)}, and its accounts are still suspended.`,
    remedy: `Promoting it makes it the real server${stops}. Do not promote a rehearsal.\n${effects[proposed]}`,
    async run(options) {
      await requirePromotable(data, { Restore, Promotion }, options);
      const outcome = isAsked(options) ? await askForOutcome(data, Restore, Promotion) : proposed;
      await awaitQuietRepository(data);
      const input = { UpToDate: outcome === 'up-to-date' };
      if (await writeRequest(data, 'PromoteServer', input, options)) return false;
      const { SuspendedAccounts } = await callOperator(data, 'PromoteServer', input);
      printNotice(
        `The server is promoted${SuspendedAccounts.length === 0 ? ', and its accounts are resumed' : ''}.`,
      );
      printNotice(await describeNewLog(data));
      if (outcome === 'resume') {
        const accounts = await findResumable(data);
        await resumeAccounts(data, resumes ? accounts : await ofThisRestore(data, accounts), false, true);
      }
      if (outcome === 'review') await showPreviews(data, await findResumable(data));
      return true;
    },
  };
}

/** Rejects with Failure if the promotion cannot succeed, so that no question is asked in vain. */
async function requirePromotable(
  data: string,
  { Restore, Promotion }: Recovery,
  options: StepOptions,
): Promise<void> {
  if (Promotion.Obstacle !== undefined) throw new Failure(Promotion.Obstacle);
  const target = await findStepsTarget(data);
  const { Backup } = await callOperator(data, 'GetStatus', {});
  if (Backup.Repository === undefined && !Restore.IsRollback && !Restore.IsRecovery)
    throw new Failure(
      'This server has no backup, and could not stop the old server. Start it with --backup set to the repository that it was restored from.',
    );
  if (Backup.Drill && target.hasCustodians && options.request === undefined)
    throw new Failure(
      `One operator cannot do this alone. To ask the custodians, run: ${configuredCommandLine(data, 'recover')}${requestFlags(target, 'promote', 'Restore from the backup')}`,
    );
}

/** Asks the one question of a recovery. Rejects with Failure if the operator only presses Enter. */
async function askForOutcome(
  data: string,
  restore: Restore,
  { IsContinued }: Recovery['Promotion'],
): Promise<Outcome> {
  const unchanged = new Failure(
    `Nothing has changed. When you have decided, run: ${configuredCommandLine(data, 'recover')}`,
  );
  if (restore.UpToDate)
    return (await askYesOrNo('Promote this server? Type yes: ', ''))
      ? 'up-to-date'
      : Promise.reject(unchanged);
  // The answer depends on these calls.
  for (const id of restore.IsRollback ? await findResumable(data) : []) {
    printNotice(`Account ${id}:`);
    for await (const line of laterCalls(data, id)) printNotice(printable(line));
  }
  const outcomes = new Map<string, Outcome>([
    ['no', IsContinued && !restore.IsRollback ? 'up-to-date' : 'resume'],
    ['yes', 'review'],
    ['resume', 'resume'],
  ]);
  printNotice(
    [
      IF_ATTACKED,
      `Could a key or a permission have been revoked after ${restoredTimeText(restore)}?`,
      ...(restore.IsRollback
        ? []
        : [
            'If the old server’s log is complete, and has no "acknowledged without a backup" after that time, none was.',
          ]),
      '  no      Promote the server, and resume the accounts.',
      '  yes     Promote the server, and keep the accounts suspended until you have repeated the revocations.',
      '  resume  You cannot tell. Promote the server, and resume the accounts, although revoked access may work again.',
    ].join('\n'),
  );
  const outcome = await ask('Type no, resume or yes: ', '', (answer) => {
    if (answer === '' || outcomes.has(answer)) return outcomes.get(answer);
    throw new Error('Type one of the three words, or press Enter to change nothing.');
  });
  return outcome ?? Promise.reject(unchanged);
}

/**
 * Waits until the old server would have written to the repository if it still ran. Rejects with Failure as
 * soon as it has.
 */
export async function awaitQuietRepository(data: string): Promise<void> {
  for (let last = Infinity; ; ) {
    const { Obstacle, WaitSeconds = 0 } = (await callOperator(data, 'DescribeRecovery', {})).Promotion ?? {};
    if (Obstacle !== undefined) throw new Failure(Obstacle);
    if (WaitSeconds === 0) return;
    // Each new recovery point restarts the wait.
    if (WaitSeconds >= last)
      throw new Failure(
        'The old server still writes to the repository, so nothing was changed. If this is a rehearsal, stop this server. Otherwise stop the old server, and run this command again.',
      );
    if (last === Infinity)
      printNotice(
        `Waiting ${WaitSeconds} seconds, to be sure that the old server no longer writes to the repository.`,
      );
    last = WaitSeconds;
    await delay(Math.min(WaitSeconds, 5) * POLL_MS);
  }
}

/** Returns the suspended accounts that the operator can resume without an approval, or their owners' help. */
export async function findResumable(data: string): Promise<readonly string[]> {
  const { Backup, Theft } = await callOperator(data, 'GetStatus', {});
  if (Backup.SuspendedAccounts.length === 0 || (await findStepsTarget(data)).hasCustodians) return [];
  const unsecured = new Set(Theft?.UnsecuredAccountIds);
  return Backup.SuspendedAccounts.filter((id) => !unsecured.has(id));
}

/** Leaves out the accounts that an earlier restore has left suspended, which the question did not cover. */
async function ofThisRestore(data: string, accounts: readonly string[]): Promise<readonly string[]> {
  const previews = await Array.fromAsync(accounts, (AccountId) =>
    callOperator(data, 'ResumeAccount', { AccountId, DryRun: true }),
  );
  return previews.flatMap(({ AccountId, SuspendedEarlier }) => (SuspendedEarlier ? [] : AccountId));
}

/** The step for a server that is promoted already. */
export const resumptionStep = (data: string, { UpToDate }: Restore, accounts: readonly string[]): Step => ({
  isInteractive: true,
  finding: `These accounts are still suspended after the restore: ${accounts.join(', ')}.`,
  remedy:
    'Resuming them makes their access keys work again, with any access that was revoked after the restored time.',
  async run(options) {
    await resumeAccounts(data, accounts, UpToDate, options.yes === true);
    return true;
  },
});

async function showPreviews(data: string, accounts: readonly string[], show = printNotice): Promise<void> {
  for (const AccountId of accounts) {
    const facts = await callOperator(data, 'ResumeAccount', { AccountId, DryRun: true });
    for await (const line of describePreview(data, AccountId, facts)) show(printable(line));
  }
}

/**
 * Shows what resuming each account would do, and resumes them all if the operator agrees. `UpToDate` says how
 * the server was promoted.
 */
export async function resumeAccounts(
  data: string,
  accounts: readonly string[],
  UpToDate: boolean,
  isConfirmed: boolean,
  show = printNotice,
): Promise<void> {
  if (accounts.length === 0) return;
  await showPreviews(data, accounts, show);
  if (!isConfirmed) {
    show(IF_ATTACKED);
    if (!(await askYesOrNo('Resume these accounts? Type yes: ', ''))) return;
  }
  // A repeated promotion waits for a recovery point. The first one stops the old server, and the second has
  // the resumptions.
  await callOperator(data, 'PromoteServer', { UpToDate });
  for (const AccountId of accounts) {
    const { DeletionsHeldUntil } = await callOperator(data, 'ResumeAccount', { AccountId });
    const grace = ` Tell its owner that scheduled deletions can be cancelled until ${DeletionsHeldUntil}.`;
    show(`Account ${AccountId} is resumed.${DeletionsHeldUntil === undefined ? '' : grace}`);
  }
  await callOperator(data, 'PromoteServer', { UpToDate });
}

/** Returns what a new audit log means for witnesses, tenants and hosts. */
export async function describeNewLog(data: string): Promise<string> {
  const { Nodes, HsmClusters = [] } = await callOperator(data, 'GetStatus', {});
  const hosts =
    '\nIf HSMs or volumes are on other machines, first restart all nodes, and then those hosts. ' +
    'Before you restart a volume host, remove the file volume-host-owner from its data folder. ' +
    'The server may be unable to end connections to volumes until that host has restarted.';
  return (
    `A new audit log has begun. Tenants verify it once with --accept-loss. Give its key to any witnesses: ${commandLine({ data }, 'audit', 'checkpoint')}` +
    (Nodes !== undefined || HsmClusters.some(({ Elsewhere }) => Elsewhere) ? hosts : '')
  );
}
