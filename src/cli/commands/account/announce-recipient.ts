/**
 * `lockholm account announce-recipient`: asks the custodians, who approve sensitive operator actions, to
 * replace an account's age recipient. The recipient is the public key to which the account's new root access
 * keys are encrypted.
 */
import type { Command } from 'commander';
import { parseRecipient } from '../../client/access-key-options.ts';
import { requireRequest, withRequestOptions } from '../../client/approval-request.ts';
import { ACCOUNT_HELP } from '../../client/id-arguments.ts';
import { addServerOptions } from '../../program/program.ts';
import { FOR_PROVIDERS } from '../../terminal/help-layout.ts';

export function registerAnnounceRecipient(account: Command): void {
  const command = account
    .command('announce-recipient')
    .helpGroup(FOR_PROVIDERS)
    .summary('Request a new age recipient for an account that lost its keys')
    .description(
      'Request a new age recipient for an account that lost its keys. The change takes effect after seven days.',
    )
    .argument('<account>', ACCOUNT_HELP)
    .argument('<recipient>', 'the new age public key (age1...)', parseRecipient);
  addServerOptions(withRequestOptions(command)).action((AccountId, Recipient, options) =>
    requireRequest(options.data, 'AnnounceRootRecipient', { AccountId, Recipient }, options),
  );
}
