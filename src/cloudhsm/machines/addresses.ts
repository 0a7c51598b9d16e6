/**
 * Allocates and formats the network addresses of HSMs. An address is stored in one of three forms:
 * - On the server's machine, each HSM has its own loopback address, in place of the subnet address on AWS.
 * - On a remote machine, each HSM has its own port, stored as `:<port>` because the machine's address may
 *   change.
 * - On a tenant's machine, the form is `:<port>/<machine id>`, so that tenants do not compete for ports.
 */

import { createHash } from 'node:crypto';
import type { TcpAddress } from '@lockholm/base/net/address';
import { addressText } from '@lockholm/base/net/address';
import { CLOUDHSM_PORT } from '@lockholm/keys/hsm/protocol/values';
import type { HostClient } from '@lockholm/keys/hsm-host/client';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import type { CloudHsm } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import {
  type ClusterRecord,
  type HsmRecord,
  hsmsByAddress,
  locationOf,
  machinesOf,
} from '../model/cluster.ts';
import { presumedHost } from './placement.ts';

export interface AllocatedAddress {
  readonly address: string;
  readonly change: RowsChange;
}

const TRIES = 64;

/**
 * Returns a free address, or the requested IpAddress `wanted`, with the change that reserves it. If another
 * request reserves it first, the commit conflicts. Throws CloudHsmInvalidRequestException if no such address
 * is available.
 */
export async function allocateAddress(
  hsmId: string,
  wanted: string | undefined,
  { machine, machineId, options: { added } }: HostClient,
  { rows, network, clusters }: CloudHsm,
): Promise<AllocatedAddress> {
  const isRemote = machine !== undefined;
  // `added` is set for a machine that a tenant has added. Its HSMs get the ports after that of its HSM host.
  const portAt = (index: number) =>
    added ? `:${added.port + 1 + index}/${added.id}` : `:${network.port + index}`;
  const abandoned = isRemote ? await findAbandonedAddresses(machineId, clusters) : new Set<string>();
  const isFree = async (address: string): Promise<boolean> =>
    !abandoned.has(address) && (await rows.get(hsmsByAddress, address)) === undefined;
  if (wanted !== undefined) {
    if (isRemote) throw invalidRequest('The HSMs have the address of their machine: leave IpAddress out.');
    checkInRange(wanted, network.prefix);
    if (!(await isFree(wanted))) throw invalidRequest(`The address ${wanted} is in use.`);
    return taken(wanted, hsmId);
  }
  for (let attempt = 0; attempt < TRIES; attempt += 1) {
    const address = isRemote ? portAt(attempt) : candidate(network.prefix, hsmId, attempt);
    if (await isFree(address)) return taken(address, hsmId);
  }
  throw invalidRequest('No address is free for another HSM.');
}

/**
 * Returns the addresses of a machine's HSMs that were marked as lost. Their ports are not reused, because
 * such an HSM may still run and listen on its port.
 */
async function findAbandonedAddresses(
  machineId: string | undefined,
  clusters: CloudHsm['clusters'],
): Promise<ReadonlySet<string>> {
  const abandoned = new Set<string>();
  for await (const { value: cluster } of clusters.intact())
    for (const hsm of cluster.lost ?? [])
      if (hsm.markedLost !== undefined && locationOf(cluster, hsm).machine === machineId)
        abandoned.add(hsm.address);
  return abandoned;
}

/** Throws CloudHsmInvalidRequestException unless `address` is a host address in the HSMs' loopback range. */
function checkInRange(address: string, prefix: string): void {
  if (!address.startsWith(`${prefix}.`) || !isHost(address))
    throw invalidRequest(`IpAddress must be in the range ${prefix}.0.1 to ${prefix}.255.254.`);
}

const isElsewhere = ({ address }: HsmRecord): boolean => address.startsWith(':');
const portOf = ({ address }: HsmRecord): number => Number.parseInt(address.slice(1), 10);

/**
 * Returns the name of the HSM's machine. If the HSM host on that machine is disconnected, the last recorded
 * name is used, because the HSM itself may still be reachable.
 */
function machineName(cluster: ClusterRecord, hsm: HsmRecord, hosts: HsmHosts): string {
  const location = locationOf(cluster, hsm);
  const recorded = machinesOf(cluster)
    .find(({ id }) => id === location.machine)
    ?.names.at(-1);
  return hosts.find(location)?.machine ?? recorded ?? presumedHost(cluster, hsm, hosts)?.machine ?? '';
}

/**
 * Formats the address for `lockholm hsm --hsm`. As in AWS, the port is omitted if it is CloudHSM's standard
 * port.
 */
export function formatAddress(cluster: ClusterRecord, hsm: HsmRecord, hosts: HsmHosts): string {
  if (!isElsewhere(hsm))
    return hosts.localPort === CLOUDHSM_PORT ? hsm.address : `${hsm.address}:${hosts.localPort}`;
  return addressText({ host: machineName(cluster, hsm, hosts), port: portOf(hsm) });
}

/** The address and port that clients connect to. */
export const addressOf = (cluster: ClusterRecord, hsm: HsmRecord, { network, host }: CloudHsm): TcpAddress =>
  isElsewhere(hsm)
    ? { host: machineName(cluster, hsm, host), port: portOf(hsm) }
    : { host: hsm.address, port: network.port };

const taken = (address: string, hsmId: string): AllocatedAddress => ({
  address,
  change: hsmsByAddress.insert(address, { hsmId }),
});

/**
 * Returns a loopback address to try. The address depends on the HSM's id, so that two servers on one machine
 * rarely choose the same. It never ends in .0 or .255.
 */
function candidate(prefix: string, hsmId: string, attempt: number): string {
  const [third = 0, fourth = 0] = createHash('sha256').update(`${hsmId}/${attempt}`).digest();
  return `${prefix}.${third}.${1 + (fourth % 254)}`;
}

function isHost(address: string): boolean {
  const parts = address.split('.').map(Number);
  return parts.every((part) => part <= 255) && parts[3] !== 0 && parts[3] !== 255;
}
