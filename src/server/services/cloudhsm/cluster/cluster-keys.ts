/**
 * The server learns a cluster's key through the hosts, not from the addresses at which HSMs can be
 * impersonated.
 */
import {
  checkIssuer,
  parseCertificate,
  parseChain,
  requireClusterKey,
} from '../../../../keys/hsm/protocol/chain.ts';
import { HsmError } from '../../../../keys/hsm/protocol/errors.ts';
import type { HsmStatus } from '../../../../keys/hsm-host/messages.ts';
import type { ClusterRecord } from '../cluster.ts';

/**
 * Returns the keys in an HSM's certificates, newest first. None if they are of another family, or lack the
 * activation's key.
 */
export function reportedKeys(
  { initialization }: ClusterRecord,
  { certificate }: HsmStatus,
): readonly string[] {
  const { clusterCertificate = '', activationKey } = initialization ?? {};
  try {
    const checked = checkIssuer(parseChain(certificate), parseCertificate(clusterCertificate));
    requireClusterKey(checked, activationKey);
    return checked.clusterKeys;
  } catch (error) {
    if (error instanceof HsmError) return [];
    throw error;
  }
}

/**
 * Whether the pin may move to these keys: only a successor of the pinned key replaces it. All `active` HSMs
 * must have it, because a concurrent change on another member can undo a replacement, and the pin could not
 * follow that.
 */
export function isSuccession(
  cluster: ClusterRecord,
  keys: readonly string[],
  active: readonly HsmStatus[],
): boolean {
  const [pinned] = cluster.clusterKeys ?? [];
  const isNewer = pinned === undefined ? keys.length > 0 : keys.indexOf(pinned) > 0;
  return isNewer && active.every((status) => reportedKeys(cluster, status)[0] === keys[0]);
}

/** Returns the changes of the row at activation. */
export function activatedKeys(cluster: ClusterRecord, status: HsmStatus): Partial<ClusterRecord> {
  const { initialization } = cluster;
  const clusterKeys = reportedKeys(cluster, status);
  const activationKey = clusterKeys.at(-2);
  if (initialization === undefined || activationKey === undefined) return {};
  return { clusterKeys, initialization: { ...initialization, activationKey } };
}
