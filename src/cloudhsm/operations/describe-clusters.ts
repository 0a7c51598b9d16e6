import { noResource } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { clusterState, describeCluster } from '../lifecycle/describe.ts';
import { type SharedSecrets, withSecretsOf } from '../lifecycle/saved-secrets.ts';
import type { ClusterRecord } from '../model/cluster.ts';
import { networkId } from '../model/ids.ts';
import { filter, pageOf } from './shared/paging.ts';

const MAX_RESULTS = 25;

/**
 * CloudHSM API reference, "DescribeClusters". Deleted clusters are listed only when filtering by id or state.
 */
export const describeClusters = operation('DescribeClusters', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['Filters', 'MaxResults', 'NextToken'],
  async run(input, call, _found, { clusters, host }) {
    const passes = filter<ClusterRecord>(input.Filters, {
      clusterIds: ({ id }) => id,
      vpcIds: ({ account, region }) => networkId('vpc', `${account}/${region}`),
      states: (cluster) => clusterState(cluster, host).State,
    });
    const deletedToo = input.Filters?.clusterIds !== undefined || input.Filters?.states !== undefined;
    // No quota limits the deleted clusters, so keep only the ids until the page is known.
    const ids = [];
    const families = new Map<string, SharedSecrets>();
    for await (const { value } of clusters.all(call)) {
      families.set(value.family, withSecretsOf(value, families.get(value.family)));
      if ((deletedToo || value.state !== 'DELETED') && passes(value)) ids.push(value.id);
    }
    const { items, next } = pageOf(ids, 'DescribeClusters', input, MAX_RESULTS, (id) => id);
    const found = await Array.fromAsync(items, (id) => clusters.get(call, id));
    const Clusters = found
      .flatMap((each) => each?.value ?? [])
      .map((cluster) => describeCluster(cluster, host, withSecretsOf(cluster, families.get(cluster.family))));
    return { Clusters, ...next };
  },
});
