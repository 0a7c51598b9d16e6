/**
 * `lockholm admin clock acknowledge`: confirms the server's time. If the clock contradicts the audit log, the
 * jobs that destroy keys pause until an operator runs this command.
 */

import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../../client/approval-request.ts';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { print, printJson } from '../../../terminal/output.ts';

export function registerAcknowledge(clock: Command): void {
  const command = clock
    .command('acknowledge')
    .description('Confirm that the server’s clock is correct, so that destructive jobs resume')
    .option('--yes', 'confirm that you have compared the clock with another one, and that it is correct');
  addServerOptions(withRequestOptions(command)).action(async ({ data, json, yes, ...options }) => {
    const { Jobs } = await callOperator(data, 'GetStatus', {});
    // Stop if the clock is trusted, and no earlier jump of the clock delays the expiry of object locks.
    if (Jobs.Clock === 'trusted' && Jobs.LockDelayHours === undefined) {
      if (json) printJson({ Clock: 'trusted' });
      else print('The clock is not in doubt: there is nothing to acknowledge.');
      return;
    }
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'AcknowledgeClock', {}, options)) return;
    if (!yes) {
      throw new Failure(
        `In doubt: ${Jobs.Message ?? 'the clock'}.\nWaiting: ${Jobs.Held.join(', ') || 'nothing yet'}. ` +
          `The clock of this machine says ${new Date().toISOString()}.\n` +
          'If that is right, repeat this command with --yes.',
        EXIT_USAGE,
      );
    }
    const { Clock } = await callOperator(data, 'AcknowledgeClock', {});
    if (json) printJson({ Clock });
    else print(`The clock is confirmed at ${Clock}; waiting jobs resume within seconds.`);
  });
}
