import { type Tampering, tamperingIn } from '@lockholm/keys/hsm/host';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { ClusterRecord, HsmRecord } from '../model/cluster.ts';

/**
 * Returns the tampering that an HSM has detected, or null. A halted HSM loses the reason when it restarts, so
 * the value that is recorded in the database applies until the HSM has verified its files.
 */
export function tamperingOf({ id, tampering }: HsmRecord, host: HsmHosts): Tampering | null {
  const state = host.state(id);
  if (state === 'active' || state === 'initialized' || state === 'uninitialized') return null;
  return tampering ?? tamperingIn(host.status(id)?.reason ?? '') ?? null;
}

/** Whether the cluster has HSMs, and an administrator, rather than tampering, has zeroized all of them. */
export const isZeroizedByOwner = ({ hsms }: ClusterRecord, host: HsmHosts): boolean =>
  hsms.length > 0 &&
  hsms.every((hsm) => host.state(hsm.id) === 'zeroized' && tamperingOf(hsm, host) === null);
