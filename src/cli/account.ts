/** Registers `lockholm account` and its subcommands, which are in account/. */
import type { Command } from 'commander';
import { registerAnnounceRecipient } from './account/announce-recipient.ts';
import { registerCreate } from './account/create.ts';
import { registerCreateAccessKey } from './account/create-access-key.ts';
import { registerJoinCode } from './account/join-code.ts';
import { registerList } from './account/list.ts';
import { registerRecipient } from './account/recipient.ts';
import { registerRemovePerson } from './account/remove-person.ts';
import { registerResume } from './account/resume.ts';
import { registerSecure } from './account/secure.ts';

export function registerAccount(program: Command): void {
  const account = program
    .command('account')
    .summary('Manage accounts and their access keys')
    .description(
      'Manage accounts and their access keys. Each account is an isolated tenant with its own keys, buckets, users and roles, as on AWS.',
    );
  registerCreate(account);
  registerList(account);
  registerResume(account);
  registerSecure(account);
  registerRemovePerson(account);
  registerCreateAccessKey(account);
  registerJoinCode(account);
  registerRecipient(account);
  registerAnnounceRecipient(account);
}
