/** Finds the owner's machines behind a cluster, and builds the commands that must be run there. */

import { onTenantHosts, openStoreCommand, restoreCommand } from '@lockholm/base/text/hsm-commands';
import { isOwnAddress } from '@lockholm/keys/hsm-host/own-address';
import { type ClusterRecord, locationOf, machinesOf } from './cluster.ts';
import { isTenantMachine } from './machine.ts';

/**
 * Returns the addresses of the tenant's machines that run the cluster's HSMs. Without HSMs, the machines that
 * have run them count, because the secrets still decrypt their backups. The server's own machine never counts.
 */
export function tenantHostsOf(cluster: ClusterRecord): readonly string[] {
  const present = cluster.hsms.map((hsm) => locationOf(cluster, hsm).machine);
  const addresses = machinesOf(cluster)
    .filter(({ id }) => isTenantMachine(id) && (present.length === 0 || present.includes(id)))
    .flatMap(({ names }) => names.slice(-1));
  return [...new Set(addresses)].filter((address) => !isOwnAddress(address));
}

/** Returns a command that needs the cluster's secrets, with the machine on which to run it. */
export const onHostsOf = (cluster: ClusterRecord, command: string): string =>
  onTenantHosts(command, tenantHostsOf(cluster));

export const unlockCommandOf = (cluster: ClusterRecord): string =>
  onHostsOf(cluster, openStoreCommand(cluster.id, cluster.region));

export const restoreCommandOf = (cluster: ClusterRecord): string =>
  onHostsOf(cluster, restoreCommand(cluster.id, cluster.region));
