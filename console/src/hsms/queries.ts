/** Loads the Region's key stores and clusters. All views share these two queries, so the views agree. */
import { useQuery } from '@tanstack/react-query';
import { type Cluster, cloudhsm } from '../api/cloudhsm.ts';
import { kms } from '../api/kms.ts';
import { type List, loadAll } from '../api/queries.ts';
import type { Backends } from '../usability/problems.ts';

/** Loads the key stores and clusters. Pass false if none of the keys on display is in a key store. */
export function useBackends(enabled = true): Backends {
  const stores = useQuery({
    queryKey: ['kms', 'all key stores'],
    queryFn: ({ signal }) =>
      loadAll(async (Marker) => {
        const page = await kms.call('DescribeCustomKeyStores', { Marker }, { signal });
        return { items: page.CustomKeyStores, next: page.NextMarker };
      }),
    enabled,
  });
  const clusters = useQuery({
    queryKey: ['cloudhsm', 'all clusters'],
    queryFn: ({ signal }) =>
      loadAll(async (NextToken) => {
        const page = await cloudhsm.call('DescribeClusters', { NextToken }, { signal });
        return { items: page.Clusters, next: page.NextToken };
      }),
    enabled,
  });
  return { stores, clusters };
}

/** Reads one cluster as it is now. */
export const loadCluster = async (id: string): Promise<Cluster | undefined> =>
  (await cloudhsm.call('DescribeClusters', { Filters: { clusterIds: [id] } })).Clusters?.[0];

/** Returns a list whose refresh also reloads the backends, from which its rows get their states. */
export const withBackends = <Item>(list: List<Item>, { stores, clusters }: Backends): List<Item> => ({
  ...list,
  refresh() {
    list.refresh();
    for (const query of [stores, clusters]) if (query.isEnabled) void query.refetch({ cancelRefetch: false });
  },
});
