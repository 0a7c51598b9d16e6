import type { Command } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { roleText } from '../../../hsm-client/roles.ts';
import { printTable } from '../../../terminal/output.ts';

/** Registers `lockholm hsm user list`, whose JSON output has cloudhsm-cli's fields. */
export function registerList(user: Command): void {
  const command = user
    .command('list')
    .summary('List HSM users')
    .description('List HSM users. The counts of failed logins and sessions come from the HSM that responds.');
  setAnswerAction(addLoginOptions(command), async (options) => {
    const { users } = await withUserSession(options, ({ connection }) => connection.call('listUsers', {}));
    const listed = users.map((each) => ({
      username: each.user,
      role: roleText(each.role),
      // These fields exist for compatibility with AWS's cloudhsm-cli. Lockholm never locks users.
      locked: 'false',
      mfa: [],
      quorum: [],
      failures: each.failures,
      sessions: each.sessions,
    }));
    return {
      data: { users: listed },
      text: () =>
        printTable(
          ['USER', 'ROLE', 'FAILURES', 'SESSIONS'],
          listed.map(({ username, role, failures, sessions }) => [
            username,
            role,
            String(failures),
            String(sessions),
          ]),
        ),
    };
  });
}
