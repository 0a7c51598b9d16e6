/** Replacing the cluster's key (docs/decisions/cluster-key.md). */
import type { KeyObject } from 'node:crypto';
import { type CertificateSubject, hsmCertificate, newKey, successorCertificate } from './certificates.ts';
import type { ValueOf } from './files/objects.ts';
import { type CertificateUse, MAX_KEY_REPLACEMENTS, splitChain } from './protocol/chain.ts';
import { HsmError } from './protocol/errors.ts';

type ClusterIdentity = ValueOf<'cluster'>;

const successionOf = ({ succession }: ClusterIdentity): string => succession?.certificates ?? '';

/** Returns the certificate (PEM) of the cluster's present key, followed by those of its predecessors. */
export const keyCertificates = (cluster: ClusterIdentity): string =>
  successionOf(cluster) + cluster.certificate;

/** Returns an HSM's certificate, followed by those that lead from it to the cluster's certificate. */
export const certify = (
  key: KeyObject,
  ids: CertificateSubject,
  use: CertificateUse,
  cluster: ClusterIdentity,
): string => hsmCertificate(key, ids, use, cluster.key, keyCertificates(cluster)) + successionOf(cluster);

/** Whether a result of `certify` is from the cluster's present key. */
export const isCurrent = (chain: string, cluster: ClusterIdentity): boolean =>
  splitChain(chain).slice(1).join('') === successionOf(cluster);

/** Returns the members of the cluster object that replace its key. Throws `refused` if the chain is at its limit. */
export function newClusterKey(
  cluster: ClusterIdentity,
  members: readonly string[],
): Pick<ClusterIdentity, 'key' | 'succession'> {
  if (splitChain(keyCertificates(cluster)).length > MAX_KEY_REPLACEMENTS)
    throw new HsmError('refused', `a cluster's key can be replaced ${MAX_KEY_REPLACEMENTS} times`);
  const key = newKey();
  const certificates =
    successorCertificate(key, cluster.key, keyCertificates(cluster)) + successionOf(cluster);
  return { key, succession: { certificates, members } };
}
