/** `lockholm backup promote`: only the promotion of `lockholm recover`, without its other steps. */

import { restoredTimeText } from '@lockholm/backup/inspect';
import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { configuredCommandLine } from '../../client/command-line.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_INCOMPLETE } from '../../terminal/failure.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { terminal } from '../../terminal/prompt.ts';
import { awaitQuietRepository, findResumable, resumeAccounts } from './promotion-steps.ts';
import { findLastCopySteps, findRemainingSteps } from './remaining-steps.ts';

export function registerPromote(backup: Command): void {
  const command = backup
    .command('promote')
    .summary('Promote a restored server to production')
    .description(
      'Promote a restored server to production, which is one step of lockholm recover. The server then starts its HSMs and writes to its backup repository. Without --up-to-date, it asks on a terminal whether to resume the accounts.',
    )
    .option(
      '--up-to-date',
      'confirm that the old server has stopped, and that no key or permission was revoked after the recovery point, and resume all accounts',
    )
    .option(
      '--yes',
      'without --up-to-date: show what resuming each account does, and resume all without asking',
    )
    .addHelpText(
      'after',
      '\nExit code 3: promoted, but a compromise is recorded, and some accounts must be secured before they can resume.',
    );
  addServerOptions(withRequestOptions(command)).action(
    async ({ data, json, upToDate = false, yes = false, ...options }) => {
      if (!upToDate) await awaitQuietRepository(data);
      // With `--request`, only write a request for multi-party approval.
      if (await writeRequest(data, 'PromoteServer', { UpToDate: upToDate }, options)) return;
      const promote = () => callOperator(data, 'PromoteServer', { UpToDate: upToDate });
      const promoted = await promote();
      const isSuspect = promoted.MayBeCompromised || promoted.UnsecuredAccounts.length > 0;
      const mayResume = !upToDate && !isSuspect && (yes || (terminal.input.isTTY === true && !json));
      if (mayResume)
        await resumeAccounts(data, await findResumable(data), false, yes, json ? printNotice : print);
      // A repeated promotion returns the new state.
      await showPromoted(mayResume ? await promote() : promoted, data, json);
    },
  );
}

/** Prints the result of a promotion, and what is left for the operator and the tenants to do. */
export async function showPromoted(
  promoted: OperatorOutput<'PromoteServer'>,
  data: string,
  json = false,
): Promise<void> {
  const { SuspendedAccounts, SuspendedByOperator, UnsecuredAccounts } = promoted;
  if (UnsecuredAccounts.length > 0) process.exitCode = EXIT_INCOMPLETE;
  if (json) return printJson(promoted);
  print(`This server continues from ${restoredTimeText(promoted)}.`);
  if (SuspendedAccounts.length === 0)
    print(
      SuspendedByOperator.length === 0
        ? 'All accounts are resumed.'
        : `The accounts are resumed, except those that an operator has suspended: ${SuspendedByOperator.join(', ')}.`,
    );
  const remaining = [...(await findLastCopySteps(data)), ...(await findRemainingSteps(data))];
  for (const { finding, remedy } of remaining) print(`${finding}\n${remedy}`.trimEnd());
  if (SuspendedAccounts.length === 0)
    print(`To finish the recovery, run: ${configuredCommandLine(data, 'recover')}`);
}
