/** Checks that an HSM cluster keeps enough administrators to meet its quorum. */
import { describeQuorum, type Objects } from '../files/administrators.ts';
import { HsmError } from '../protocol/errors.ts';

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
