/**
 * Reads an HSM cluster's administrators and its quorum (how many of them must approve a sensitive action),
 * and checks that enough administrators remain to meet the quorum.
 */
import type { KindName, ValueOf } from '../files/objects.ts';
import { HsmError } from '../protocol/errors.ts';
import type { QuorumDescription } from '../protocol/quorum.ts';
import { type QuorumStatus, userRoles } from '../protocol/values.ts';

type User = ValueOf<'user'>;

/** Read access to the HSM's stored objects. */
interface Objects {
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

/** Throws `refused` unless the cluster has more than `size` administrators, each with its own password. */
export function requireAdministratorsFor(vault: Objects, size: number): void {
  if (size === 1) return;
  const { administrators } = describeQuorum(vault);
  if (administrators.length <= size)
    throw new HsmError(
      'refused',
      `a quorum of ${size} needs at least ${size + 1} administrators, so that one lost password does not lock the others out, and the cluster has ${administrators.length}`,
    );
  const given = administrators.filter((each) => !each.hasOwnPassword).map(({ user }) => user);
  if (given.length > 0)
    throw new HsmError(
      'refused',
      `another person may know the password of ${given.join(', ')}: each must log in and choose a new one with lockholm hsm user change-password`,
    );
}

/**
 * Throws `refused` unless the administrators would still outnumber the quorum after one administrator is
 * deleted.
 */
export function requireSpareAdministrator(vault: Objects): void {
  const { size, administrators } = describeQuorum(vault);
  if (size > 1 && administrators.length - 1 <= size)
    throw new HsmError(
      'refused',
      `a quorum of ${size} needs at least ${size + 1} administrators: create another one first, or lower the quorum`,
    );
}
