/** `lockholm hsm user create`: creates an administrator or a crypto user in an HSM cluster. */

import { userRoles } from '@lockholm/keys/hsm/protocol/values';
import { type Command, Option } from 'commander';
import { setChangeAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, credentials, withSession } from '../../../hsm-client/login.ts';
import { addNewPasswordOptions, newPassword } from '../../../hsm-client/new-password.ts';
import { ownPasswordAdvice } from '../../../hsm-client/quorum-state.ts';
import { assignableRoles } from '../../../hsm-client/roles.ts';
import { offlineMembers } from '../../../hsm-client/unreached.ts';

export function registerCreate(user: Command): void {
  const command = user
    .command('create')
    .summary('Create an HSM user')
    .description('Create an HSM user. A crypto-user owns keys. An admin manages users and approves HSMs.')
    .requiredOption('--username <name>', 'the new user’s name: 1 to 31 letters, digits or _.@-')
    .addOption(
      new Option('--role <role>', 'the new user’s role').choices([...assignableRoles]).makeOptionMandatory(),
    );
  setChangeAction(addLoginOptions(addNewPasswordOptions(command)), async (options) => {
    const { username, role } = options;
    const who = await credentials(options);
    const password = await newPassword(options, username);
    const { advice, members } = await withSession(options, who, async ({ connection }) => {
      await connection.call('createUser', { user: username, role: userRoles.indexOf(role), password });
      return {
        advice: await ownPasswordAdvice(connection, username),
        members: await offlineMembers(connection),
      };
    });
    return {
      data: { username, role },
      text: `${username} was created with the role ${role}.${advice}`,
      unreached: { members, effect: `${username} may not be able to log in there.` },
    };
  });
}
