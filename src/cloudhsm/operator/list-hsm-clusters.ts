/** The operator's ListHsmClusters operation, with which commands find the addresses of a cluster's HSMs. */

import { count, listOf, structure, text, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { ClusterDirectory, ClusterEntry } from './cluster-directory.ts';

export type HsmClusters = ValueOf<typeof output>;

const hsm = structure(
  {
    HsmId: text,
    Address: text,
    Port: count,
    /** The state that the HSM reports. Absent while it is unknown. */
    State: text,
    /** SHA-256 of its public key, hexadecimal; absent while it is not known. */
    Identity: text,
  },
  ['State', 'Identity'],
);
const cluster = structure(
  {
    ClusterId: text,
    AccountId: text,
    Region: text,
    State: text,
    /** How the HSMs are unlocked: manually or automatically. */
    Start: text,
    /**
     * SHA-256 of the key in the cluster's original certificate, hexadecimal; absent before the cluster is
     * initialized.
     */
    FirstKey: text,
    Hsms: listOf(hsm),
    /** The addresses of the owner's machines that run the HSMs. Absent if there are none. */
    TenantHosts: listOf(text),
    /** The HSMs that were removed from the cluster without being erased. Absent if there are none. */
    LostHsmIds: listOf(text),
  },
  ['FirstKey', 'TenantHosts', 'LostHsmIds'],
);

const output = structure({ Clusters: listOf(cluster) });

/** Lists the addresses of the HSMs of all accounts. To use an HSM, a client must also log in to it. */
export const listHsmClusters = (clusters: Pick<ClusterDirectory, 'everywhere'>) =>
  operatorOperation({
    name: 'ListHsmClusters',
    input: structure({}),
    output,
    readOnly: true,
    audit: [],
    async run() {
      return { Clusters: (await clusters.everywhere()).map(shown) };
    },
  });

const shown = ({ id, account, region, state, start, firstKey, hsms, tenantHosts, lost }: ClusterEntry) => ({
  ClusterId: id,
  AccountId: account,
  Region: region,
  State: state,
  Start: start,
  ...(firstKey !== undefined && { FirstKey: firstKey }),
  Hsms: hsms.map((each) => ({
    HsmId: each.id,
    Address: each.address.host,
    Port: each.address.port,
    ...(each.state !== undefined && { State: each.state }),
    ...(each.identity !== '' && { Identity: each.identity }),
  })),
  ...(tenantHosts.length > 0 && { TenantHosts: tenantHosts }),
  ...(lost.length > 0 && { LostHsmIds: lost }),
});
