import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { KEY_HELP, parseKeyArgument } from '../../client/key-alias.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { print, printJson } from '../../terminal/output.ts';

/** Registers `lockholm policy reset`, for a key whose policy locks out every principal. */
export function registerReset(policy: Command): void {
  const command = policy
    .command('reset')
    .description('Restore the default key policy of a key that no principal can manage')
    .argument('<key>', KEY_HELP, parseKeyArgument);
  addServerOptions(withRequestOptions(command)).action(async (Key, { data, json, ...options }) => {
    // With `--request`, only write a request for multi-party approval.
    if (await writeRequest(data, 'ResetKeyPolicy', { Key }, options)) return;
    const reset = await callOperator(data, 'ResetKeyPolicy', { Key });
    if (json) printJson(reset);
    else print(`${reset.KeyArn} has the default policy. Its account sees that in its audit log.`);
  });
}
