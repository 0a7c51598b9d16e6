/** `lockholm hsm user change-password`: changes an HSM user's password on every HSM of the cluster. */

import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import { notReachedIn } from '@lockholm/keys/hsm/protocol/receipts';
import type { Command } from 'commander';
import { setChangeAction } from '../../../hsm-client/answer.ts';
import { ADMIN, updateClusterProfile } from '../../../hsm-client/cluster-profile.ts';
import { addLoginOptions, credentials, withSession } from '../../../hsm-client/login.ts';
import { addNewPasswordOptions, newPassword } from '../../../hsm-client/new-password.ts';
import { ownPasswordAdvice } from '../../../hsm-client/quorum-state.ts';
import { requireRole, roleOption } from '../../../hsm-client/roles.ts';
import { whereConfirmed } from '../../../hsm-client/unreached.ts';
import { printNotice } from '../../../terminal/output.ts';
import { describeSaving, findSavedSecret } from '../saved-secrets.ts';
import { recordOutdatedSecrets } from '../unlock-code/record-saved.ts';

const UPDATE_SECRETS = 'A restore needs this password. If the cluster has a secrets file, change every copy.';

/** Whether the HSMs have certainly kept the former password. After any other error, they may have either. */
const isRefusal = (error: unknown): boolean =>
  error instanceof HsmError && !['unavailable', 'members-down', 'internal'].includes(error.code);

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
    const { newPasswordFile: file } = options;
    const other = { option: '--new-password-file', isGiven: file !== undefined && file !== '-' };
    const { advice, members, saved } = await withSession(options, who, async ({ connection }) => {
      const { clusterId } = connection.peer;
      await requireRole(connection, username, options.role);
      const saved =
        username === ADMIN ? await findSavedSecret(options.data, clusterId, 'password', other) : undefined;
      // Save first, so that the file has the valid password wherever the command is killed.
      const undo = await saved?.replace(password);
      const { receipt } = await connection
        .call('changePassword', { user: username, password })
        .catch(async (error: unknown) => {
          if (isRefusal(error)) await undo?.();
          else if (saved)
            printNotice(`${saved.file} has the new password and the former one. Either may be valid.`);
          throw error;
        });
      // Any other saved password file of the default administrator is outdated now.
      if (username === ADMIN) {
        if (saved === undefined) await recordOutdatedSecrets(options.data, clusterId);
        await updateClusterProfile(clusterId, { passwordFile: saved?.file });
      }
      return {
        advice: username === who.user ? '' : await ownPasswordAdvice(connection, username),
        members: notReachedIn(receipt),
        saved,
      };
    });
    const where = whereConfirmed(members) || ' on all HSMs';
    const update = username === ADMIN ? `\n${saved ? describeSaving(saved) : UPDATE_SECRETS}` : '';
    return {
      data: { username },
      text: `The password of ${username} is changed${where}; its other sessions ended.${advice}${update}`,
      unreached: { members, effect: 'The former password and its sessions may still work there.' },
    };
  });
}
