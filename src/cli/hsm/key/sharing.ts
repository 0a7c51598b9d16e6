import type { Command } from 'commander';
import type { UserRole } from '../../../keys/hsm/protocol/values.ts';
import { setAnswerAction } from '../answer.ts';
import { addLoginOptions, type LoginOptions, withUserSession } from '../login.ts';
import { requireRole, roleOption } from '../roles.ts';
import { keyReference } from './describe.ts';
import { filterOption, findOne, type KeyFilter } from './key-filter.ts';

interface Options extends LoginOptions {
  readonly filter: KeyFilter;
  readonly username: string;
  readonly role?: UserRole;
}
export interface Sharing {
  readonly name: 'share' | 'unshare';
  readonly message: 'shareKey' | 'unshareKey';
  readonly description: string;
  readonly done: string;
}

export function registerSharing(key: Command, { name, message, description, done }: Sharing): void {
  const command = key
    .command(name)
    .description(description)
    .addOption(filterOption().makeOptionMandatory())
    .requiredOption('--username <name>', 'the other user')
    .addOption(roleOption());
  setAnswerAction(addLoginOptions(command), async (options: Options) => {
    const { username, filter } = options;
    const handle = await withUserSession(options, async ({ connection }) => {
      await requireRole(connection, username, options.role);
      const found = await findOne(connection, filter);
      await connection.call(message, { handle: found.handle, user: username });
      return found.handle;
    });
    return {
      data: { message: `Key ${name}d successfully`, 'key-reference': keyReference(handle), username },
      text: `${username} ${done} ${keyReference(handle)}.`,
    };
  });
}
