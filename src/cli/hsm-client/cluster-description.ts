/** Describes HSM clusters through the CloudHSM API. */

import { DEVICE_TAG } from '@lockholm/base/aws/device-tag';
import * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { ApiClient } from '../client/api-client.ts';
import { allPages, poll } from '../client/task.ts';
import { Failure } from '../terminal/failure.ts';
import { locateHsms } from './own-host.ts';

/** Describes a cluster. Pass its HSMs to `reportedAddress` or `trustedAddress` to connect to them. */
export async function describeCluster(api: ApiClient, id: string): Promise<cloudhsm.Cluster> {
  const { Clusters: [cluster] = [] } = await api.call(cloudhsm, 'DescribeClusters', {
    Filters: { clusterIds: [id] },
  });
  if (cluster === undefined) throw new Failure(`The cluster ${id} no longer exists.`);
  return cluster.Hsms === undefined ? cluster : { ...cluster, Hsms: await locateHsms(api, cluster.Hsms) };
}

/** Returns the name of the hardware HSM that stores the cluster's keys, if any. */
export const deviceOf = ({ TagList }: cloudhsm.Cluster): string | undefined =>
  TagList?.find(({ Key }) => Key === DEVICE_TAG)?.Value;

export const listClusters = (api: ApiClient): Promise<readonly cloudhsm.Cluster[]> =>
  allPages(async (NextToken) => {
    const page = await api.call(cloudhsm, 'DescribeClusters', NextToken ? { NextToken } : {});
    return [page.Clusters, page.NextToken];
  });

export const awaitCluster = (api: ApiClient, id: string, isReady: (cluster: cloudhsm.Cluster) => boolean) =>
  poll(
    () => describeCluster(api, id),
    (cluster) =>
      isReady(cluster)
        ? undefined
        : [`The cluster ${id} is ${cluster.State}.`, ...(cluster.Hsms ?? []).map(hsmText)].join('\n'),
  );

export const hsmText = ({ HsmId, State, StateMessage = '' }: cloudhsm.Hsm): string =>
  `${HsmId} is ${State}. ${StateMessage}`;
