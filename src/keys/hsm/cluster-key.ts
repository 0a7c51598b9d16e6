/** Replacing the cluster's key (docs/internals/decisions/cluster-key.md). */
import type { KeyObject } from 'node:crypto';
import { type CertificateSubject, hsmCertificate, newKey, successorCertificate } from './certificates.ts';
import type { ValueOf } from './files/objects.ts';
import {
  type CertificateUse,
  type Certification,
  MAX_KEY_REPLACEMENTS,
  parseCertificate,
  renewalHash,
  renewalIn,
  splitChain,
} from './protocol/chain.ts';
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
): string =>
  hsmCertificate(key, ids, use, cluster.key, keyCertificates(cluster), cluster.renewal) +
  successionOf(cluster);

/**
 * Returns the certificates that clients see. The first ones stay in the cluster object, and name the family
 * in backups.
 */
export const certificationOf = (cluster: ClusterIdentity): Certification => cluster.renewal ?? cluster;

/** Whether a result of `certify` is from the cluster's present key and certificate. */
export function isCurrent(chain: string, cluster: ClusterIdentity): boolean {
  const [own = '', ...keys] = splitChain(chain);
  const renewal = own === '' ? undefined : renewalIn(parseCertificate(own));
  return (
    keys.join('') === successionOf(cluster) && renewal === (cluster.renewal && renewalHash(cluster.renewal))
  );
}

/**
 * Returns the members of the cluster object that replace its key. Throws `refused` if the chain is at its
 * limit.
 */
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
