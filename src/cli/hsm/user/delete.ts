import type { Command } from 'commander';
import type { UserRole } from '../../../keys/hsm/protocol/values.ts';
import { setAnswerAction } from '../answer.ts';
import { addLoginOptions, type LoginOptions, withUserSession } from '../login.ts';
import { requireRole, roleOption } from '../roles.ts';

interface Options extends LoginOptions {
  readonly username: string;
  readonly role?: UserRole;
}

export function registerDelete(user: Command): void {
  const command = user
    .command('delete')
    .description('delete a user that owns no keys')
    .requiredOption('--username <name>', 'the user to delete')
    .addOption(roleOption());
  setAnswerAction(addLoginOptions(command), async (options: Options) => {
    const { username } = options;
    await withUserSession(options, async ({ connection }) => {
      await requireRole(connection, username, options.role);
      await connection.call('deleteUser', { user: username });
    });
    return { data: { username }, text: `${username} is deleted.` };
  });
}
