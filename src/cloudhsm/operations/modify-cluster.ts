import { existing } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { invalidRequest, notSupported } from '../errors.ts';
import { describeCluster } from '../lifecycle/describe.ts';
import { putCluster } from '../model/cluster.ts';
import { clusterResource } from '../resources.ts';
import { retentionDays } from './shared/new-cluster.ts';

/**
 * CloudHSM API reference, "ModifyCluster". Changing HsmType is not supported, because all types are identical
 * here.
 */
export const modifyCluster = operation('ModifyCluster', {
  on: existing(clusterResource, 'ClusterId'),
  accepts: 'all',
  readOnly: false,
  audit: ['BackupRetentionPolicy', 'ClusterId', 'HsmType'],
  async run({ HsmType, BackupRetentionPolicy }, call, cluster, { host }) {
    if (HsmType !== undefined) throw notSupported('HsmType');
    if (BackupRetentionPolicy === undefined) throw invalidRequest('BackupRetentionPolicy is required.');
    if (cluster.value.state === 'DELETE_IN_PROGRESS')
      throw invalidRequest(`The cluster ${cluster.value.id} is being deleted.`);
    const change = { retentionDays: retentionDays(BackupRetentionPolicy) };
    await call.commit(putCluster(cluster, change));
    return { Cluster: describeCluster({ ...cluster.value, ...change }, host) };
  },
});
