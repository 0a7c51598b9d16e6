/**
 * Finds the custom key stores and clusters whose keys cannot be used, for monitoring. It applies the rules
 * that the console and `lockholm key list` apply (base/aws/usability.ts), so all of them agree.
 */

import { clusterFault, type Fault, isDisconnected, noClusterFault } from '@lockholm/base/aws/usability';
import type { KeyStoreRecord } from '@lockholm/kms';
import { findingAbout, type OwnerFinding } from '@lockholm/platform/service/problems';
import type { CloudHsm } from '../dependencies.ts';
import { awaitsUnlockCode, describeCluster } from '../lifecycle/describe.ts';
import { isZeroizedByOwner } from '../lifecycle/tampering.ts';
import type { ClusterRecord } from '../model/cluster.ts';

/** Its `detail` names the key store or the cluster, the cause, and the command that ends the outage. */
export interface Outage extends OwnerFinding {
  /** Undefined for a key store whose cluster is deleted. */
  readonly cluster: ClusterRecord | undefined;
  /** Whether an HSM waits for the unlock code. */
  readonly isLocked: boolean;
}

/**
 * Returns the outages of all accounts. It omits what an owner has chosen: a disconnected key store, and a
 * cluster without a key store whose HSMs are deleted or zeroized.
 */
export async function findOutages({ clusters, keyStores, host }: CloudHsm): Promise<readonly Outage[]> {
  const stores = await Array.fromAsync(keyStores.everywhere(), ({ value }) => value);
  const all = await Array.fromAsync(clusters.intact(), ({ value }) => value);
  const active = new Map(all.filter(({ state }) => state === 'ACTIVE').map((each) => [each.id, each]));
  const withStore = new Set(stores.map(({ clusterId }) => clusterId));

  function check(name: string, resource: KeyStoreRecord | ClusterRecord, cluster?: ClusterRecord) {
    const { account, region } = resource;
    const users = cluster && withStore.has(cluster.id) ? [{ CloudHsmClusterId: cluster.id }] : [];
    const fault = cluster
      ? clusterFault(describeCluster(cluster, host), { region, stores: users })
      : noClusterFault;
    if (fault?.kind !== 'unusable') return [];
    const isLocked = cluster?.hsms.some((hsm) => awaitsUnlockCode(cluster, hsm, host)) ?? false;
    return {
      ...findingAbout(resource, `${name} of account ${account}: ${describeFault(fault)}`),
      command: fault.command,
      cluster,
      isLocked,
    };
  }

  return [
    ...stores
      .filter(({ state }) => !isDisconnected(state))
      .flatMap((store) => check(`key store ${store.id} (${store.name})`, store, active.get(store.clusterId))),
    ...[...active.values()]
      .filter((cluster) => !withStore.has(cluster.id) && expectsHsms(cluster, host))
      .flatMap((cluster) => check(cluster.id, cluster, cluster)),
  ];
}

/**
 * Whether an HSM should be serving: it is not being created, and its owner has not deleted or zeroized it.
 */
export const expectsHsms = (cluster: ClusterRecord, host: CloudHsm['host']): boolean =>
  cluster.hsms.some(({ state }) => state === 'ACTIVE') && !isZeroizedByOwner(cluster, host);

const describeFault = ({ reason, command }: Fault): string =>
  command === undefined ? reason : `${reason}. Its owner runs: ${command}`;
