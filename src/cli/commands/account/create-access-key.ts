/** `lockholm account create-access-key`: creates another root access key for an account. */

import { assertDefined } from '@lockholm/base/ids';
import type { Command } from 'commander';
import { addKeyOptions } from '../../client/access-key-options.ts';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { ACCOUNT_HELP } from '../../client/id-arguments.ts';
import { checkKeyOptions, clientDefaults, deliverKey, joinInput } from '../../client/new-access-key.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';

export function registerCreateAccessKey(account: Command): void {
  const command = account
    .command('create-access-key')
    .summary('Create another root access key for an account')
    .description(
      'Create another root access key for an account. Use it to rotate a root access key, or to replace a lost one.',
    )
    .argument('<account>', ACCOUNT_HELP)
    .option('--name <name>', 'a name for the key, shown in lists and by `lockholm audit who`');
  addServerOptions(withRequestOptions(addKeyOptions(command))).action(
    async (accountId, { name, ...options }) => {
      // `joinInput` returns the fields for a join file, in which `--out` delivers the key to its user.
      const input = { AccountId: accountId, Name: name, ...(await joinInput(options)) };
      // With `--request`, only write a request for multi-party approval.
      if (await writeRequest(options.data, 'CreateAccessKey', input, options)) return;
      const defaults = await clientDefaults(options.data);
      await checkKeyOptions(options, accountId);
      const made = await callOperator(options.data, 'CreateAccessKey', input);
      const key = assertDefined(made.AccessKey, 'access key');
      await deliverKey(options, { accountId, key, ...defaults }, made);
    },
  );
}
