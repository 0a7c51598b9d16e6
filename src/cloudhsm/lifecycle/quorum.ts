/**
 * Copies the quorum (the number of administrators who must approve) that a cluster's HSMs report into the
 * cluster's database row. The HSMs enforce the quorum. The row records it only for the API and the custody
 * report.
 *
 * The row must never look safer than the cluster is. So the quorum is removed from the row as soon as one HSM
 * disagrees, and is recorded again only when all active HSMs agree. Every change of the quorum passes through
 * this removal, which also drops `holderSince`, the declaration that only a designated holder has the code
 * that unlocks the HSMs. That is intended: between two reports the quorum may have been off, and a single
 * administrator may have replaced the code.
 */

import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { ClusterQuorum, ClusterRecord } from '../model/cluster.ts';

/**
 * Returns the quorum of each active HSM, or undefined for an HSM without a quorum. `hasGivenPasswords` means
 * that an administrator has a password that another administrator chose.
 */
const reportsOf = ({ hsms }: ClusterRecord, host: HsmHosts): readonly (ClusterQuorum | undefined)[] =>
  hsms
    .filter(({ id, state }) => state === 'ACTIVE' && host.state(id) === 'active')
    .map(({ id }) => {
      const { size = 1, since = 0, givenPasswords = 0 } = host.status(id)?.quorum ?? {};
      return size > 1 ? { size, since, hasGivenPasswords: givenPasswords > 0 } : undefined;
    });

/** Whether all reports match the given quorum. */
const areAll = (reports: readonly (ClusterQuorum | undefined)[], { size, since }: ClusterQuorum): boolean =>
  reports.every((each) => each?.size === size && each.since === since);

/** Returns the row's new quorum if any HSM reports a different or weaker quorum than the row has. */
export function weakenQuorum(
  cluster: ClusterRecord,
  host: HsmHosts,
): { readonly quorum: ClusterQuorum | null } | undefined {
  const { quorum } = cluster;
  if (!quorum) return undefined;
  const reports = reportsOf(cluster, host);
  if (!areAll(reports, quorum)) return { quorum: null };
  return !quorum.hasGivenPasswords && reports.some((each) => each?.hasGivenPasswords)
    ? { quorum: { ...quorum, hasGivenPasswords: true } }
    : undefined;
}

/** Returns the row's new quorum if all active HSMs agree on a stronger quorum than the row has. */
export function strengthenQuorum(
  cluster: ClusterRecord,
  host: HsmHosts,
): { readonly quorum: ClusterQuorum } | undefined {
  const reports = reportsOf(cluster, host);
  const quorum = cluster.quorum ?? reports[0];
  if (quorum === undefined || reports.length === 0 || !areAll(reports, quorum)) return undefined;
  const hasGivenPasswords = reports.some((each) => each?.hasGivenPasswords);
  return !cluster.quorum || (quorum.hasGivenPasswords && !hasGivenPasswords)
    ? { quorum: { ...quorum, hasGivenPasswords } }
    : undefined;
}

/** Returns the change that drops the declaration that only a designated holder has the unlock code. */
export function forgetHolder({ quorum }: ClusterRecord): { readonly quorum?: ClusterQuorum } {
  if (!quorum) return {};
  const { holderSince: _, ...rest } = quorum;
  return { quorum: rest };
}
