/** `lockholm account create`: creates an account, and delivers its first access keys. */

import { assertDefined } from '@lockholm/base/ids';
import { newAccountId } from '@lockholm/platform/auth/accounts';
import { type Command, Option } from 'commander';
import { addKeyOptions, parseRecipient } from '../../client/access-key-options.ts';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { checkKeyOptions, clientDefaults, deliverKey, joinInput } from '../../client/new-access-key.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { FOR_PROVIDERS } from '../../terminal/help-layout.ts';

export function registerCreate(account: Command): void {
  const command = account
    .command('create')
    .summary('Create an account')
    .description(
      'Create an account. The account gets access keys for an administrator and for its root user. Accounts are isolated from each other.',
    )
    .option('--name <name>', 'the display name of the account (default: its ID)')
    .option('--id <account>', 'the 12-digit account ID (default: random)')
    .addOption(
      new Option(
        '--recipient <age1...>',
        'with --request: the owner’s age public key, to which the access keys are encrypted',
      )
        .argParser(parseRecipient)
        .helpGroup(FOR_PROVIDERS),
    );
  addServerOptions(withRequestOptions(addKeyOptions(command))).action(
    async ({ name, id, recipient, ...options }) => {
      const input = { Name: name, AccountId: id, Recipient: recipient, ...(await joinInput(options)) };
      // With `--request`, only write a request for multi-party approval.
      if (
        await writeRequest(
          options.data,
          'CreateAccount',
          { ...input, AccountId: id ?? newAccountId() },
          options,
        )
      )
        return;
      const defaults = await clientDefaults(options.data);
      await checkKeyOptions(options, id, true);
      const made = await callOperator(options.data, 'CreateAccount', input);
      // The server returns encrypted access keys only under multi-party approval, so these are in plaintext.
      const root = assertDefined(made.AccessKey, 'root access key');
      const key = assertDefined(made.Administrator, 'administrator').AccessKey;
      await deliverKey(options, { accountId: made.AccountId, key, root, ...defaults }, made);
    },
  );
}
