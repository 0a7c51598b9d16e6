import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { putCluster } from '../model/cluster.ts';
import { clusterResource } from '../resources.ts';
import { initializationOf } from './shared/initialization.ts';

/** CloudHSM API reference, "InitializeCluster". The certificates are validated before the call returns. */
export const initializeCluster = operation('InitializeCluster', {
  on: existing(clusterResource, 'ClusterId'),
  accepts: 'all',
  readOnly: false,
  audit: ['ClusterId', 'SignedCert', 'TrustAnchor'],
  async run(input, call, cluster, { timers }) {
    const { account, region, id, state, csr } = cluster.value;
    if (state !== 'UNINITIALIZED')
      throw invalidRequest(
        `The cluster ${id} is in state ${state}; only an UNINITIALIZED cluster can be initialized.`,
      );
    if (csr === undefined)
      throw invalidRequest(`The cluster ${id} has no certificate signing request yet: create its first HSM.`);
    const initialization = initializationOf(input, csr, call.time);
    await call.commit(
      joinChanges(
        putCluster(cluster, { state: 'INITIALIZE_IN_PROGRESS', initialization }),
        timers.initializeCluster({ account, region, clusterId: id }, call.time),
      ),
    );
    return {
      State: 'INITIALIZE_IN_PROGRESS',
      StateMessage: 'Cluster is initializing. State will change to INITIALIZED upon completion.',
    };
  },
});
