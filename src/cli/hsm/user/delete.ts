import type { Command } from 'commander';
import { setAnswerAction } from '../answer.ts';
import { addLoginOptions, withUserSession } from '../login.ts';
import { requireRole, roleOption } from '../roles.ts';

export function registerDelete(user: Command): void {
  const command = user
    .command('delete')
    .description('delete a user that owns no keys')
    .requiredOption('--username <name>', 'the user to delete')
    .addOption(roleOption());
  setAnswerAction(addLoginOptions(command), async (options) => {
    const { username } = options;
    await withUserSession(options, async ({ connection }) => {
      await requireRole(connection, username, options.role);
      await connection.call('deleteUser', { user: username });
    });
    return { data: { username }, text: `${username} is deleted.` };
  });
}
