/**
 * The health check that AWS KMS sends to an XKS (external key store) proxy (XKS proxy API specification,
 * "GetHealthStatus"). No policy applies, and no tenant's key is used.
 */

import { setTimeout as delay } from 'node:timers/promises';
import type { FleetMember, HealthStatus } from '@lockholm/base/aws/shapes/kms-xks-proxy';
import { anyCaller } from '@lockholm/platform/service/resolvers';
import { findProxy, operation } from './external-key.ts';

const VENDOR = 'Lockholm';
/** The most entries in `ekmFleetDetails`. */
const MAX_MEMBERS = 10;
/** The time limit for each probe. AWS waits only 250 ms for the response. */
const PROBE_MS = 150;

/**
 * Requests one random byte from the key engine, and from each HSM cluster that holds one of the proxy's keys.
 */
export const getHealthStatus = operation('GetHealthStatus', {
  on: anyCaller,
  accepts: 'all',
  readOnly: true,
  audit: ['requestMetadata'],
  async run(_input, call, _found, xks) {
    const { kms } = xks;
    const { keys = [] } = (await findProxy(call, xks))?.value ?? {};
    const found = await Promise.all(keys.map(({ keyId }) => kms.keys.get(call, keyId)));
    const inClusters = found.flatMap((key) => (key?.store && 'clusterId' in key.store ? key.store : []));
    const stores = new Map(inClusters.map((store) => [store.id, store]));
    const probes = [
      probe('engine', 'Lockholm engine', kms.random(1)),
      ...[...stores.values()]
        .slice(0, MAX_MEMBERS - 1)
        .map((store) => probe(store.id, 'Lockholm HSM cluster', kms.storeBackend.random(store, 1))),
    ];
    return {
      xksProxyFleetSize: 1,
      xksProxyVendor: VENDOR,
      xksProxyModel: 'Lockholm XKS proxy',
      ekmVendor: VENDOR,
      ekmFleetDetails: await Promise.all(probes),
    };
  },
});

async function probe(id: string, model: string, work: Promise<unknown>): Promise<FleetMember> {
  const healthStatus = await Promise.race<HealthStatus>([
    work.then(
      () => 'ACTIVE',
      () => 'UNAVAILABLE',
    ),
    delay(PROBE_MS, 'DEGRADED', { ref: false }),
  ]);
  return { id, model, healthStatus };
}
