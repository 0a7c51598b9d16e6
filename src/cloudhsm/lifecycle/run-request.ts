/** Builds the request that asks an HSM host to run one HSM, with its address, peers and storage limit. */
import { bootstraps } from '@lockholm/keys/hsm/host';
import { modes } from '@lockholm/keys/hsm/protocol/values';
import type { RunRequest } from '@lockholm/keys/hsm-host/messages';
import type { CloudHsm } from '../dependencies.ts';
import { addressOf } from '../machines/addresses.ts';
import { deviceRequest } from '../machines/device.ts';
import { presumedHost } from '../machines/placement.ts';
import {
  type ClusterRecord,
  clusterTable,
  type HsmRecord,
  locationOf,
  membersOf,
  type StoredCluster,
} from '../model/cluster.ts';
import { isTenantMachine } from '../model/machine.ts';
import { clientNetworksOf } from '../model/tags.ts';

/** Returns the storage limit that applies to the files of a cluster, if any. */
export async function limitOf(
  { account, elsewhere }: ClusterRecord,
  { ledger }: CloudHsm,
): Promise<RunRequest['limit']> {
  const { bytes, isReached } = await ledger.storageLimit(account);
  if (bytes === Number.POSITIVE_INFINITY) return undefined;
  const isShare = bytes === 'share';
  // A `share` limit is a share of the server's disk, which HSMs on other machines do not use.
  return { account, isShare, isReached: isReached && (!isShare || elsewhere === undefined) };
}

/**
 * Returns the `run` request for an HSM. `removed` is the result of `removedMembers`, and `limit` that of
 * `limitOf`.
 */
export function runRequest(
  cluster: ClusterRecord,
  hsm: HsmRecord,
  { removed, limit }: Pick<RunRequest, 'removed' | 'limit'>,
  parts: CloudHsm,
): RunRequest {
  const { host, port } = addressOf(cluster, hsm, parts);
  const isHere = (other: HsmRecord): boolean =>
    locationOf(cluster, other).machine === locationOf(cluster, hsm).machine;
  const peer = (other: HsmRecord): RunRequest['peers'][number] => ({
    hsmId: other.id,
    changes: parts.host.status(other.id)?.changes ?? 0,
    // Of two HSMs on different machines, only the one with the greater id gets a route to the other.
    route:
      hsm.id > other.id
        ? presumedHost(cluster, other, parts.host)?.options.route?.(other.id, hsm.id)
        : undefined,
  });
  const isOnTenantMachine = isTenantMachine(locationOf(cluster, hsm).machine);
  return {
    hsmId: hsm.id,
    clusterId: cluster.id,
    family: cluster.family,
    address: host,
    port,
    bootstrap: bootstraps.indexOf(hsm.beginning),
    made: hsm.state !== 'CREATE_IN_PROGRESS',
    mode: modes.indexOf(cluster.start),
    members: membersOf(cluster)
      .filter(isHere)
      .map(({ id }) => id),
    peers: membersOf(cluster)
      .filter((other) => !isHere(other))
      .map(peer),
    removed,
    limit: isOnTenantMachine ? undefined : limit,
    clientNetworks: clientNetworksOf(cluster.tags),
    isSuspended: !isOnTenantMachine && parts.isSuspendedByOperator(cluster.account),
    backupId: hsm.backupId ?? '',
    clusterCertificate: cluster.initialization?.clusterCertificate ?? '',
    device: deviceRequest(cluster, parts),
  };
}

/**
 * Returns the ids of HSMs that other HSMs still report as members, but that the cluster no longer has. The
 * cluster's row is read after the reports, and the read bypasses the cache, because a new member that was
 * removed by mistake would miss keys unnoticed.
 */
export async function removedMembers(
  stored: StoredCluster,
  { host, rows }: CloudHsm,
): Promise<readonly string[]> {
  const reported = new Set(stored.value.hsms.flatMap(({ id }) => host.status(id)?.members ?? []));
  const missingFrom = (cluster: ClusterRecord): readonly string[] =>
    [...reported].filter((member) => membersOf(cluster).every(({ id }) => id !== member));
  if (missingFrom(stored.value).length === 0) return [];
  const [current] = await rows.getTogether([[clusterTable, stored.id]]);
  return current === undefined ? [] : missingFrom(current.value);
}
