/** Registers `lockholm account` and its subcommands, which are in this directory. */

import type { Command } from 'commander';
import { registerAnnounceRecipient } from './announce-recipient.ts';
import { registerCreate } from './create.ts';
import { registerCreateAccessKey } from './create-access-key.ts';
import { registerJoinCode } from './join-code.ts';
import { registerList } from './list.ts';
import { registerRecipient } from './recipient.ts';
import { registerRemovePerson } from './remove-person.ts';
import { registerResume } from './resume.ts';
import { registerSecure } from './secure.ts';
import { registerSuspend } from './suspend.ts';

export function registerAccount(program: Command): void {
  const account = program
    .command('account')
    .description(
      'Manage accounts and their access keys. Each account is an isolated tenant with its own keys, buckets, users and roles, as on AWS.',
    );
  registerCreate(account);
  registerList(account);
  registerSuspend(account);
  registerResume(account);
  registerSecure(account);
  registerRemovePerson(account);
  registerCreateAccessKey(account);
  registerJoinCode(account);
  registerRecipient(account);
  registerAnnounceRecipient(account);
}
