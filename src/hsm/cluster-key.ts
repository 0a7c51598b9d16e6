/** Replacing the cluster's key (docs/decisions/cluster-key.md). */
import type { KeyObject } from 'node:crypto';
import { hsmCertificate, newKey, type Subject, successorCertificate } from './certificates.ts';
import type { ValueOf } from './files/objects.ts';
import { type CertificateUse, MAX_KEY_REPLACEMENTS, splitChain } from './protocol/chain.ts';
import { HsmError } from './protocol/errors.ts';

type Cluster = ValueOf<'cluster'>;

const successionOf = ({ succession }: Cluster): string => succession?.certificates ?? '';

/** Returns the certificate (PEM) of the cluster's present key, followed by those of its predecessors. */
export const keyCertificates = (cluster: Cluster): string => successionOf(cluster) + cluster.certificate;

/** Returns an HSM's certificate, followed by those that lead from it to the cluster's certificate. */
export const certify = (key: KeyObject, ids: Subject, use: CertificateUse, cluster: Cluster): string =>
  hsmCertificate(key, ids, use, cluster.key, keyCertificates(cluster)) + successionOf(cluster);

/** Whether a result of `certify` is from the cluster's present key. */
export const isCurrent = (chain: string, cluster: Cluster): boolean =>
  splitChain(chain).slice(1).join('') === successionOf(cluster);

/** Returns the members of the cluster object that replace its key. Throws `refused` if the chain is at its limit. */
export function newClusterKey(
  cluster: Cluster,
  members: readonly string[],
): Pick<Cluster, 'key' | 'succession'> {
  if (splitChain(keyCertificates(cluster)).length > MAX_KEY_REPLACEMENTS)
    throw new HsmError('refused', `a cluster's key can be replaced ${MAX_KEY_REPLACEMENTS} times`);
  const key = newKey();
  const certificates =
    successorCertificate(key, cluster.key, keyCertificates(cluster)) + successionOf(cluster);
  return { key, succession: { certificates, members } };
}
