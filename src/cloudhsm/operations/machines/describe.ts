/** Builds the API's descriptions of the machines that a tenant has added. */

import type { HsmMachine, MachineCluster } from '@lockholm/base/aws/shapes/lockholm';
import { isDisconnected } from '@lockholm/base/aws/usability';
import type { CloudHsm } from '../../dependencies.ts';
import { clusterState, describeHsm } from '../../lifecycle/describe.ts';
import { describeUncopiedSecrets } from '../../lifecycle/uncopied-secrets.ts';
import type { MachineConnections } from '../../machines/connections.ts';
import type { ClusterRecord, HsmRecord } from '../../model/cluster.ts';
import { presentProvider, type TenantMachine } from '../../model/machine.ts';

type Parts = CloudHsm & { readonly machines: MachineConnections };

/** Describes a machine and its clusters, as this node sees them. */
export async function describeMachine(machine: TenantMachine, parts: Parts): Promise<HsmMachine> {
  const { account, id } = machine;
  const isThere = (hsm: HsmRecord): boolean => hsm.machine === id;
  const present: ClusterRecord[] = [];
  for await (const { value } of parts.clusters.everywhere(`${account}/`))
    if (value.state !== 'DELETED') present.push(value);
  const clusters = present.filter(({ hsms, lost = [] }) => [...hsms, ...lost].some(isThere));
  const client = parts.machines.clientOf(`${account}/${id}`);
  return {
    MachineId: id,
    Address: machine.host,
    Port: machine.port,
    Zones: machine.zones,
    AddedBy: machine.addedBy,
    Added: machine.added,
    OnServer: machine.wasOnServer,
    Provider: presentProvider(machine)?.name,
    Connected: client?.machineId !== undefined,
    Problem: client?.problem,
    MarkedLost: machine.markedLost,
    Clusters: await Array.fromAsync(clusters, async (cluster) => {
      const hsms = cluster.hsms.filter(isThere);
      const family = present.filter((each) => each.family === cluster.family);
      return {
        Region: cluster.region,
        ClusterId: cluster.id,
        HsmIds: hsms.map((hsm) => hsm.id),
        SecretsProblem: describeUncopiedSecrets(cluster, family),
        HsmProblem: await findHsmProblem(cluster, hsms, parts),
      };
    }),
  };
}

async function findHsmProblem(
  cluster: ClusterRecord,
  hsms: readonly HsmRecord[],
  { host, keyStores }: Parts,
): Promise<MachineCluster['HsmProblem']> {
  const described = hsms.map((hsm) => describeHsm(cluster, hsm, host));
  const reverted = described.find(({ StateCode }) => StateCode === 'REVERTED');
  if (reverted !== undefined) {
    const Message = `${reverted.HsmId} of ${cluster.id} was reverted to an earlier state.`;
    return { Message, IsReverted: true, IsOutage: false };
  }
  const inactive = described.find(({ State }) => State !== 'ACTIVE');
  if (inactive === undefined) return undefined;
  const stores = await Array.fromAsync(keyStores.everywhere(), ({ value }) => value);
  const store = stores.find(({ clusterId }) => clusterId === cluster.id);
  return {
    Message: `${inactive.HsmId} of ${cluster.id} is not active. ${inactive.StateMessage ?? ''}`.trimEnd(),
    IsReverted: false,
    IsOutage: clusterState(cluster, host).State === 'DEGRADED' && !isDisconnected(store?.state),
  };
}
