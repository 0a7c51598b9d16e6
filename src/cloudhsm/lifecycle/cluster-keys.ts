/**
 * A cluster key signs the certificates of a cluster's HSMs, and can be replaced by a successor. This file
 * determines which cluster key the server pins, that is, expects in those certificates. The key is read from
 * the status reports of the HSM hosts, and not from the HSMs' network addresses, where an attacker could
 * impersonate an HSM.
 */
import {
  checkIssuer,
  parseCertificate,
  parseChain,
  requireClusterKey,
} from '@lockholm/keys/hsm/protocol/chain';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { HsmStatus } from '@lockholm/keys/hsm-host/messages';
import type { ClusterRecord } from '../model/cluster.ts';

/**
 * Returns the fingerprints of the cluster keys in an HSM's certificates, newest first. The list is empty if
 * the certificates belong to an unrelated cluster, or lack the key that was generated at activation.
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
 * Returns whether the first of `keys` may replace the pinned key. It must be a successor of the pinned key,
 * and all `active` HSMs must have it: until then, a concurrent change on another HSM can undo the
 * replacement, and the pin cannot move back.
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

/** Returns the fields of the cluster's row that pin its keys at activation. */
export function activatedKeys(cluster: ClusterRecord, status: HsmStatus): Partial<ClusterRecord> {
  const { initialization } = cluster;
  const clusterKeys = reportedKeys(cluster, status);
  const activationKey = clusterKeys.at(-2);
  if (initialization === undefined || activationKey === undefined) return {};
  return { clusterKeys, initialization: { ...initialization, activationKey } };
}
