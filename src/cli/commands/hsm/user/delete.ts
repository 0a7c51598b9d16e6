import type { Command } from 'commander';
import { setChangeAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { requireRole, roleOption } from '../../../hsm-client/roles.ts';
import { offlineMembers, whereConfirmed } from '../../../hsm-client/unreached.ts';

/** Registers `lockholm hsm user delete`. */
export function registerDelete(user: Command): void {
  const command = user
    .command('delete')
    .description('Delete an HSM user who owns no keys')
    .requiredOption('--username <name>', 'the user to delete')
    .addOption(roleOption());
  setChangeAction(addLoginOptions(command), async (options) => {
    const { username } = options;
    const members = await withUserSession(options, async ({ connection }) => {
      await requireRole(connection, username, options.role);
      await connection.call('deleteUser', { user: username });
      return offlineMembers(connection);
    });
    return {
      data: { username },
      text: `${username} is deleted${whereConfirmed(members)}.`,
      unreached: { members, effect: `${username} may still be able to log in there.` },
    };
  });
}
