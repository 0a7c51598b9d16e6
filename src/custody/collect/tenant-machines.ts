/** Decides which machines count as a tenant's because it added them: docs/internals/decisions/hsm-hosts.md#a-tenants-machine. */

import { isOwnAddress } from '../../hsm-host/own-address.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import {
  type ClusterRecord,
  isTenantMachine,
  machinesOf,
  tenantMachineTable,
} from '../../services/cloudhsm/index.ts';
import type { ClaimedMachine } from './hsm-facts.ts';

/**
 * Returns the machines of these clusters that an account added before they got their HSMs and has not removed since, and
 * that never had an address of the operator. Facts refer to machines by name, so a name counts only if that is true of
 * every machine that has had it.
 */
export async function claimedMachines(
  rows: Rows,
  clusters: readonly ClusterRecord[],
): Promise<readonly ClaimedMachine[]> {
  const claims: ClaimedMachine[] = [];
  const unclaimed = new Set<string>();
  for (const cluster of clusters)
    for (const { id, names, added } of machinesOf(cluster)) {
      const { account } = cluster;
      const row = isTenantMachine(id)
        ? (await rows.get(tenantMachineTable, `${account}/${id}`))?.value
        : undefined;
      const isClaimed =
        row !== undefined && row.added === added && !row.wasOnServer && !names.some(isOwnAddress);
      for (const host of names)
        if (isClaimed) claims.push({ host, account, by: row.addedBy, time: row.added });
        else unclaimed.add(host);
    }
  return claims.filter(
    ({ host, account }) =>
      !unclaimed.has(host) && claims.every((other) => other.host !== host || other.account === account),
  );
}
