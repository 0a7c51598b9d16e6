/** `lockholm hsm user change-password`: changes an HSM user's password on every HSM of the cluster. */

import { notReachedIn } from '@lockholm/keys/hsm/protocol/receipts';
import type { Command } from 'commander';
import { setChangeAction } from '../../../hsm-client/answer.ts';
import { ADMIN, updateClusterProfile } from '../../../hsm-client/cluster-profile.ts';
import { addLoginOptions, credentials, withSession } from '../../../hsm-client/login.ts';
import { addNewPasswordOptions, newPassword } from '../../../hsm-client/new-password.ts';
import { ownPasswordAdvice } from '../../../hsm-client/quorum-state.ts';
import { requireRole, roleOption } from '../../../hsm-client/roles.ts';
import { whereConfirmed } from '../../../hsm-client/unreached.ts';
import { recordOutdatedSecrets } from '../unlock-code/record-saved.ts';

const UPDATE_SECRETS =
  'A restore needs this password. If the cluster has a secrets file, change every copy, also in the recovery folder.';

export function registerChangePassword(user: Command): void {
  const command = user
    .command('change-password')
    .summary('Change the password of an HSM user')
    .description('Change the password of an HSM user. An administrator can change any user’s password.')
    .option('--username <name>', 'the user whose password to change (default: the user who logs in)')
    .addOption(roleOption());
  setChangeAction(addLoginOptions(addNewPasswordOptions(command)), async (options) => {
    const who = await credentials(options);
    const username = options.username ?? who.user;
    const password = await newPassword(options, username);
    const { advice, members } = await withSession(options, who, async ({ connection }) => {
      await requireRole(connection, username, options.role);
      const { receipt } = await connection.call('changePassword', { user: username, password });
      // The saved password file of the default administrator is outdated now.
      if (username === ADMIN) {
        await recordOutdatedSecrets(options.data, connection.peer.clusterId);
        await updateClusterProfile(connection.peer.clusterId, { passwordFile: undefined });
      }
      return {
        advice: username === who.user ? '' : await ownPasswordAdvice(connection, username),
        members: notReachedIn(receipt),
      };
    });
    const where = whereConfirmed(members) || ' on all HSMs';
    const update = username === ADMIN ? `\n${UPDATE_SECRETS}` : '';
    return {
      data: { username },
      text: `The password of ${username} is changed${where}; its other sessions ended.${advice}${update}`,
      unreached: { members, effect: 'The former password and its sessions may still work there.' },
    };
  });
}
