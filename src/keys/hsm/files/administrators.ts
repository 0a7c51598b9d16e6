/**
 * Reads an HSM cluster's administrators and its quorum (how many of them must approve a sensitive action)
 * from the stored objects.
 */

import type { QuorumDescription } from '../protocol/quorum.ts';
import { type QuorumStatus, userRoles } from '../protocol/values.ts';
import type { KindName, ValueOf } from './objects.ts';

type User = ValueOf<'user'>;

/** Read access to the HSM's stored objects. */
export interface Objects {
  get<K extends KindName>(kind: K, id: string): ValueOf<K> | undefined;
  entries<K extends KindName>(kind: K): Iterable<readonly [string, ValueOf<K>]>;
}

/** The suffix of a password's version that marks the password as chosen by its user. */
const OWN_PASSWORD = '/own';

/**
 * Whether an administrator chose their own password. If not, the person who set it could approve in their own
 * name and in this administrator's.
 */
export const hasOwnPassword = ({ version }: User): boolean => version.endsWith(OWN_PASSWORD);

/** Returns the user with their password marked as chosen by themselves. */
export const withOwnPassword = (user: User): User => ({ ...user, version: user.version + OWN_PASSWORD });

export const isAdministrator = ({ role }: User): boolean => userRoles[role] === 'admin';

/** Returns the quorum and the administrators, sorted by name. */
export function describeQuorum(vault: Objects): QuorumDescription {
  const administrators = [...vault.entries('user')]
    .filter(([, user]) => isAdministrator(user))
    .map(([name, user]) => ({ user: name, hasOwnPassword: hasOwnPassword(user) }))
    .sort((a, b) => (a.user < b.user ? -1 : 1));
  return { size: 1, since: 0, ...vault.get('quorum', 'quorum'), administrators };
}

/** Returns the quorum's status for the host, or undefined if the cluster has never had a quorum. */
export function quorumStatusOf(vault: Objects): QuorumStatus | undefined {
  if (vault.get('quorum', 'quorum') === undefined) return undefined;
  const { size, since, administrators } = describeQuorum(vault);
  return { size, since, givenPasswords: administrators.filter((each) => !each.hasOwnPassword).length };
}
