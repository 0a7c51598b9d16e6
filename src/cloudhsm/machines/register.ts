/**
 * Lists the machines that run or have run HSMs, for the server's machine register, its list of all present
 * and former machines (platform/machines/register.ts). In an entry, `admitted` is when the machine was
 * enrolled, and `end` says whether it was removed or marked as lost.
 */

import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import type { RegisteredMachine } from '@lockholm/platform/machines/register';
import { type ClusterRecord, clusterTable, locationOf, machinesOf } from '../model/cluster.ts';
import { isTenantMachine, LOST_HOSTS, lostHostTable, tenantMachineTable } from '../model/machine.ts';

export interface RegisteredHsmMachine extends RegisteredMachine {
  /** The number of HSMs that clusters have there now. */
  readonly hsms: number;
}

/**
 * Returns every machine other than the server's that has had an HSM of these clusters. The clusters do not
 * record what became of a machine, so `end` is null.
 */
export function machinesOfClusters(clusters: readonly ClusterRecord[]): readonly RegisteredHsmMachine[] {
  const found = new Map<string, RegisteredHsmMachine>();
  for (const cluster of clusters.toSorted((a, b) => a.created - b.created))
    for (const { id, names, since } of machinesOf(cluster)) {
      const isTenants = isTenantMachine(id);
      const owner = isTenants ? cluster.account : 'operator';
      const known = found.get(`${owner}/${id}`);
      const hsms = cluster.hsms.filter((hsm) => locationOf(cluster, hsm).machine === id).length;
      found.set(`${owner}/${id}`, {
        kind: isTenants ? 'tenant-hsm-host' : 'hsm-host',
        id,
        owner,
        names: withLatest(known?.names ?? [], names),
        admitted: Math.min(known?.admitted ?? since, since),
        end: null,
        hsms: (known?.hsms ?? 0) + hsms,
      });
    }
  return [...found.values()];
}

/** Returns the operator's hosts that have had an HSM. Rejects with RowError if a row is damaged. */
export async function registeredHsmHosts(rows: Rows): Promise<readonly RegisteredHsmMachine[]> {
  const markedLost = await Array.fromAsync(scanAll(rows, lostHostTable, LOST_HOSTS));
  return (await readClusterMachines(rows))
    .filter(({ kind }) => kind === 'hsm-host')
    .map((machine) => {
      const row = markedLost.find(({ id }) => id === LOST_HOSTS + machine.id);
      return row ? { ...machine, end: { how: 'marked-lost', time: row.value.time } } : machine;
    });
}

/**
 * Returns the machines that tenants have added, including removed ones that have had an HSM. Rejects with
 * RowError if a row is damaged.
 */
export async function registeredTenantMachines(rows: Rows): Promise<readonly RegisteredHsmMachine[]> {
  const ofClusters = (await readClusterMachines(rows)).filter(({ kind }) => kind === 'tenant-hsm-host');
  const found = new Map<string, RegisteredHsmMachine>(
    ofClusters.map((each) => [`${each.owner}/${each.id}`, { ...each, end: { how: 'removed', time: null } }]),
  );
  for await (const { id, value } of scanAll(rows, tenantMachineTable, '')) {
    const { names = [], hsms = 0 } = found.get(id) ?? {};
    found.set(id, {
      kind: 'tenant-hsm-host',
      id: value.id,
      owner: value.account,
      names: withLatest(names, [value.host]),
      admitted: value.added,
      end: value.markedLost === undefined ? null : { how: 'marked-lost', time: value.markedLost },
      hsms,
    });
  }
  return [...found.values()];
}

const readClusterMachines = async (rows: Rows): Promise<readonly RegisteredHsmMachine[]> =>
  machinesOfClusters(await Array.fromAsync(scanAll(rows, clusterTable, ''), ({ value }) => value));

/** Appends `latest` to `names`, without duplicates. */
const withLatest = (names: readonly string[], latest: readonly string[]): readonly string[] => [
  ...names.filter((name) => !latest.includes(name)),
  ...latest,
];
