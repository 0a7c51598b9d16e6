/** The server learns a cluster's key through the hosts, not from the addresses at which HSMs can be impersonated. */
import { checkChain, parseCertificate, parseChain } from '../../../hsm/protocol/chain.ts';
import { HsmError } from '../../../hsm/protocol/errors.ts';
import type { HsmStatus } from '../../../hsm-host/messages.ts';
import type { ClusterRecord } from '../cluster.ts';

/** Returns the keys in an HSM's certificates, newest first, or none if those are not valid. */
export function reportedKeys(
  { initialization }: ClusterRecord,
  { certificate }: HsmStatus,
): readonly string[] {
  const { clusterCertificate = '', trustAnchor = '' } = initialization ?? {};
  try {
    const [cluster, anchor] = [parseCertificate(clusterCertificate), parseCertificate(trustAnchor)];
    return checkChain(parseChain(certificate), cluster, anchor).clusterKeys;
  } catch (error) {
    if (error instanceof HsmError) return [];
    throw error;
  }
}

/** Whether the pin may move to these keys: only a successor of the pinned key replaces it. */
export function isSuccession(
  { clusterKeys: [pinned] = [] }: ClusterRecord,
  keys: readonly string[],
): boolean {
  return pinned === undefined ? keys.length > 0 : keys.indexOf(pinned) > 0;
}

/** Returns the changes of the row at activation. */
export function activatedKeys(cluster: ClusterRecord, status: HsmStatus): Partial<ClusterRecord> {
  const { initialization } = cluster;
  const clusterKeys = reportedKeys(cluster, status);
  const activationKey = clusterKeys.at(-2);
  if (initialization === undefined || activationKey === undefined) return {};
  return { clusterKeys, initialization: { ...initialization, activationKey } };
}
