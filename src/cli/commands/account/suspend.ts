/** `lockholm account suspend`: stops all use of an account's keys and data, and names what it cannot stop. */

import type { OperatorOutput } from '@lockholm/platform/service/operator/api';
import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { commandLine } from '../../client/command-line.ts';
import { ACCOUNT_HELP } from '../../client/id-arguments.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { confirm } from '../../terminal/confirm.ts';
import { EXIT_INCOMPLETE } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';

const EFFECTS = [
  "No account will be able to use this account's keys and data, or other data under its keys.",
  'The clients of its volumes and HSMs will be disconnected.',
];

export function registerSuspend(account: Command): void {
  const command = account
    .command('suspend')
    .argument('<account>', ACCOUNT_HELP)
    .summary("Stop all use of an account's keys and data")
    .description(
      "Stop all use of an account's keys and data, without deleting anything. To undo it, run lockholm account resume. " +
        'Exits with code 3 if some HSMs or volumes may still be in use.',
    )
    .option('--yes', 'do not ask for confirmation');
  addServerOptions(withRequestOptions(command)).action(async (AccountId, { data, json, yes, ...options }) => {
    if (await writeRequest(data, 'SuspendAccount', { AccountId }, options)) return;
    await confirm(EFFECTS, `Suspend account ${AccountId}?`, yes);
    showSuspended(await callOperator(data, 'SuspendAccount', { AccountId }), data, json);
  });
}

/** Prints the result of a suspension, and sets the exit code if HSMs or volumes may still be in use. */
export function showSuspended(result: OperatorOutput<'SuspendAccount'>, data: string, json = false): void {
  const { AccountId, TenantHsms, Unconfirmed } = result;
  if (TenantHsms.length + Unconfirmed.length > 0) process.exitCode = EXIT_INCOMPLETE;
  if (json) {
    printJson(result);
    return;
  }
  const lines = [
    `Account ${AccountId} is suspended. Nothing was deleted.`,
    'Not stopped:',
    ...TenantHsms.map((id) => `  ${id}, which runs on the tenant's own machine`),
    ...Unconfirmed.map((id) => `  ${id}, until its host confirms. To check, repeat this command.`),
    '  Any keys and data outside the account, such as exported keys, external key managers and copies',
    '  Any sessions that its users already have in roles of other accounts',
    '  Any transfers under its keys that other accounts have already begun in their own buckets',
    `To undo the suspension: ${commandLine({ data }, 'account', 'resume', AccountId)}`,
  ];
  print(lines.join('\n'));
}
