/**
 * `lockholm account resume`: resumes an account that an operator or a restore has suspended. It first shows
 * what is overdue and which changes a restore has undone, and asks for confirmation.
 */
import { open } from 'node:fs/promises';
import type { ResumeFacts } from '@lockholm/backup';
import { restoredTimeText } from '@lockholm/backup/inspect';
import { laterCallsPath } from '@lockholm/base/files/data-files';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { printable } from '@lockholm/base/text/printable';
import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { commandLine } from '../../client/command-line.ts';
import { ACCOUNT_HELP } from '../../client/id-arguments.ts';
import { callOperator, OperatorFailure } from '../../client/operator-client.ts';
import { describeSecuring, findStepsTarget } from '../../client/recovery-steps.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { askYesOrNo } from '../../terminal/prompt.ts';
import { describeLaterCalls } from './later-calls.ts';

export function registerResume(account: Command): void {
  const command = account
    .command('resume')
    .argument('<account>', ACCOUNT_HELP)
    .description('Resume an account that was suspended by an operator or a restore')
    .option('--yes', 'do not ask for confirmation');
  addServerOptions(withRequestOptions(command)).action(async (AccountId, { data, json, yes, ...options }) => {
    // The time to which the account was restored, and the scheduled jobs that are overdue.
    const facts = await previewResume(data, AccountId);
    const show = json || options.request ? printNotice : print;
    for await (const line of describePreview(data, AccountId, facts)) show(printable(line));
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'ResumeAccount', { AccountId }, options)) return;
    if (!yes && !(await askYesOrNo('Resume it? Type yes: ', 'To resume it, add --yes.')))
      throw new Failure('The account stays suspended.');
    showResumed(await callOperator(data, 'ResumeAccount', { AccountId }), data, json);
    if (json) return;
    const status = await callOperator(data, 'GetStatus', {}).catch(() => undefined);
    if (status?.Theft !== undefined)
      print(
        `For what remains to be done after the compromise:\n  ${commandLine({ data }, 'custody', 'report')}`,
      );
  });
}

/** Prints the result of a resumption, and sets the exit code if the account is still suspended. */
export function showResumed(facts: ResumeFacts, data: string, json = false): void {
  const { AccountId, StillSuspended, DeletionsHeldUntil } = facts;
  if (StillSuspended) process.exitCode = EXIT_INCOMPLETE;
  if (json) printJson(facts);
  else if (StillSuspended)
    print(
      `The operator's suspension has ended, but a restore has also suspended the account. To review that:\n  ${commandLine({ data }, 'account', 'resume', AccountId)}`,
    );
  else {
    print(`Account ${AccountId} is resumed.`);
    if (DeletionsHeldUntil !== undefined)
      print(`Tell its owner that scheduled deletions can be cancelled until ${DeletionsHeldUntil}.`);
  }
}

/** Yields the lines that tell the operator what resuming an account would do. */
export async function* describePreview(data: string, id: string, facts: ResumeFacts): AsyncGenerator<string> {
  const { SuspendedSince, RestoredTo = '', MayBeOlder, Overdue, DeletionsHeldUntil } = facts;
  if (SuspendedSince !== undefined) yield `An operator suspended account ${id} at ${SuspendedSince}.`;
  else {
    yield `Account ${id} is as it was at ${restoredTimeText({ RestoredTo, MayBeOlder })}.`;
    yield* laterCalls(data, id, facts);
  }
  if (Overdue.length === 0) return;
  yield DeletionsHeldUntil === undefined
    ? 'These are overdue, and run at once:'
    : `These are overdue. Scheduled deletions wait until ${DeletionsHeldUntil}, and the rest run at once:`;
  for (const line of Overdue) yield `  ${line}`;
}

/**
 * Returns what resuming would do. If the account must first be secured after a compromise, rejects with an
 * error that lists the steps.
 */
async function previewResume(data: string, AccountId: string): Promise<ResumeFacts> {
  try {
    return await callOperator(data, 'ResumeAccount', { AccountId, DryRun: true });
  } catch (error) {
    if (!(error instanceof OperatorFailure && error.code === 'AccountNotSecuredException')) throw error;
    const steps = describeSecuring([{ id: AccountId, isSuspended: true }], await findStepsTarget(data));
    throw new Failure([error.message, ...steps].join('\n'));
  }
}

/** Yields the lines that describe the calls made after the restored time, which the restore has undone. */
export async function* laterCalls(
  data: string,
  id: string,
  { SuspendedEarlier }: Partial<ResumeFacts> = {},
): AsyncGenerator<string> {
  await using file = await open(laterCallsPath(data)).catch(ignoreMissing);
  if (file === undefined || SuspendedEarlier) {
    yield 'Its later calls are UNKNOWN. Any access that was revoked between then and the restore works again.';
    return;
  }
  yield 'These later calls of the account and of the operator are undone, including any revocations:';
  for await (const line of describeLaterCalls(file.readLines(), id)) yield `  ${line}`;
  yield `The details are in ${laterCallsPath(data)}.`;
}
