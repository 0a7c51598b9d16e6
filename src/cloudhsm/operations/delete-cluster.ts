import type { ClusterState } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { describeCluster } from '../lifecycle/describe.ts';
import { putCluster } from '../model/cluster.ts';
import { clusterResource } from '../resources.ts';

const refusedIn: readonly ClusterState[] = [
  'CREATE_IN_PROGRESS',
  'INITIALIZE_IN_PROGRESS',
  'DELETE_IN_PROGRESS',
];

/** CloudHSM API reference, "DeleteCluster". The cluster's backups are kept. */
export const deleteCluster = operation('DeleteCluster', {
  on: existing(clusterResource, 'ClusterId'),
  accepts: 'all',
  readOnly: false,
  audit: ['ClusterId'],
  async run(_input, call, cluster, { timers, host }) {
    const { account, region, id, state, hsms } = cluster.value;
    if (hsms.length > 0)
      throw invalidRequest(
        `The cluster ${id} has HSMs (${hsms.map((hsm) => hsm.id).join(', ')}): delete them first.`,
      );
    if (refusedIn.includes(state)) throw invalidRequest(`The cluster ${id} is in state ${state}.`);
    const change = { state: 'DELETE_IN_PROGRESS' } as const;
    await call.commit(
      joinChanges(
        putCluster(cluster, change),
        timers.deleteCluster({ account, region, clusterId: id }, call.time),
      ),
    );
    return { Cluster: describeCluster({ ...cluster.value, ...change }, host) };
  },
});
