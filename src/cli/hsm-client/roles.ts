/** The roles of HSM users, named as in cloudhsm-cli. */

import type { HsmConnection } from '@lockholm/keys/hsm/client';
import { type UserRole, userRoles } from '@lockholm/keys/hsm/protocol/values';
import { Option } from 'commander';
import { Failure } from '../terminal/failure.ts';

const shown: Readonly<Record<UserRole, string>> = {
  admin: 'admin',
  'crypto-user': 'crypto-user',
  appliance: 'internal(APPLIANCE_USER)',
};

/** Returns cloudhsm-cli's name for a role number of the HSM protocol. */
export const roleText = (index: number): string => shown[userRoles[index] ?? 'appliance'];

/** The roles that users can be given. */
export const assignableRoles = userRoles.filter((role) => role !== 'appliance');

/** Returns the `--role` by which cloudhsm-cli qualifies the name of an existing user. */
export const roleOption = () =>
  new Option('--role <role>', 'make the change only if the user has this role').choices([...assignableRoles]);

/** Rejects with a Failure if a role is given and the user has another. */
export async function requireRole(
  connection: HsmConnection,
  username: string,
  role: UserRole | undefined,
): Promise<void> {
  if (role === undefined) return;
  const found = (await connection.call('listUsers', {})).users.find(({ user }) => user === username);
  if (found !== undefined && userRoles[found.role] !== role)
    throw new Failure(`${username} has the role ${roleText(found.role)}, not ${role}. Nothing was changed.`);
}
