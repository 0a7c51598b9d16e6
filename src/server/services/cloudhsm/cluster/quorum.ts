/**
 * Follows the quorum of administrators that a cluster's HSMs report. The HSMs enforce it; the row has it for
 * the API and the custody report.
 *
 * The row must never look safer than the cluster is. So one HSM that disagrees removes the quorum from the
 * row, and it returns only when all active HSMs agree. Every change of the quorum takes that path, and loses
 * `keeperSince` on it: between two reports the quorum may have been off, and one administrator may have
 * replaced the unlock code.
 */

import type { HsmHosts } from '../../../../keys/hsm-host/hosts.ts';
import type { ClusterQuorum, ClusterRecord } from '../cluster.ts';

/** Returns the quorum of each active HSM, or undefined for one that has none. */
const reportsOf = ({ hsms }: ClusterRecord, host: HsmHosts): readonly (ClusterQuorum | undefined)[] =>
  hsms
    .filter(({ id, state }) => state === 'ACTIVE' && host.state(id) === 'active')
    .map(({ id }) => {
      const { size = 1, since = 0, givenPasswords = 0 } = host.status(id)?.quorum ?? {};
      return size > 1 ? { size, since, hasGivenPasswords: givenPasswords > 0 } : undefined;
    });

const areAll = (reports: readonly (ClusterQuorum | undefined)[], { size, since }: ClusterQuorum): boolean =>
  reports.every((each) => each?.size === size && each.since === since);

/** If an HSM reports less than the row has, returns the change to the row. */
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

/** If all active HSMs agree on more than the row has, returns the change to the row. */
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

/** Returns the change to the row after which the unlock code no longer counts as the keeper's alone. */
export function forgetKeeper({ quorum }: ClusterRecord): { readonly quorum?: ClusterQuorum } {
  if (!quorum) return {};
  const { keeperSince: _, ...rest } = quorum;
  return { quorum: rest };
}
