/**
 * `lockholm account recipient`: shows or sets an account's age recipient, the public key to which its new
 * root access keys are encrypted under multi-party approval.
 */

import { isoTime } from '@lockholm/base/aws/operator-shapes';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import type { Command } from 'commander';
import { parseRecipient } from '../../client/access-key-options.ts';
import { ApiClient } from '../../client/api-client.ts';
import { addProfileOptions } from '../../client/api-profile.ts';
import { addServerOptions } from '../../program/program.ts';
import { FOR_PROVIDERS } from '../../terminal/help-layout.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerRecipient(account: Command): void {
  const command = account
    .command('recipient')
    .helpGroup(FOR_PROVIDERS)
    .summary('Show or set your account’s age recipient')
    .description(
      'Show or set your account’s age recipient. Custodians encrypt new root access keys for your account to this public key. Run this command as a tenant.',
    )
    .argument(
      '[recipient]',
      'the new age public key (age1...); setting it also cancels an announced replacement',
      parseRecipient,
    );
  addServerOptions(addProfileOptions(command)).action(async (Recipient, options) => {
    const client = await ApiClient.open(options);
    if (Recipient !== undefined) await client.call(model, 'PutRootRecipient', { Recipient });
    const found = await client.call(model, 'GetRootRecipient', {});
    if (options.json) return printJson(found);
    print(
      found.Recipient ? `The account's recipient is ${found.Recipient}.` : 'The account has no recipient.',
    );
    if (found.Announced === undefined) return;
    print(
      `At ${isoTime(found.Announced.Effective)} the operator replaces it with ${found.Announced.Recipient}.\n` +
        'If you did not ask for that, repeat this command with your own recipient.',
    );
  });
}
