/** Helpers for commands whose behaviour depends on a cluster's quorum (approval by M of N administrators). */

import type { HsmConnection } from '@lockholm/keys/hsm/client';

/** Whether the cluster has a quorum. The user MUST be logged in. */
export const hasQuorum = async (connection: HsmConnection): Promise<boolean> =>
  (await connection.call('describeQuorum', {})).size > 1;

/**
 * Returns an extra line of advice if `user` must choose a password before approving, or else an empty string.
 */
export async function ownPasswordAdvice(connection: HsmConnection, user: string): Promise<string> {
  const { size, administrators } = await connection.call('describeQuorum', {});
  return size > 1 && administrators.some((each) => each.user === user && !each.hasOwnPassword)
    ? `\n${user} can approve only after choosing a password:\n  ${changePasswordCommand(user)}`
    : '';
}

export const changePasswordCommand = (user: string): string =>
  `lockholm hsm user change-password --user ${user}`;
