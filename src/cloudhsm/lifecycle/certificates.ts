/**
 * Tracks a cluster's current certificates and their expiry. Administrators renew the certificates inside the
 * HSMs. The server cannot change them, and only records a renewal that the HSMs have signed.
 */
import {
  type Certification,
  checkIssuer,
  expiryOf,
  keyFingerprintOf,
  parseCertificate,
  parseChain,
  renewalHash,
  requireClusterKey,
} from '@lockholm/keys/hsm/protocol/chain';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { HsmStatus } from '@lockholm/keys/hsm-host/messages';
import type { ClusterRecord, Initialization } from '../model/cluster.ts';

/**
 * Returns the current certificates of the cluster and its CA: the renewed ones, or else the original ones.
 */
export const certificationOf = ({
  renewal,
  clusterCertificate,
  trustAnchor,
}: Initialization): Certification => renewal ?? { certificate: clusterCertificate, trustAnchor };

/**
 * Returns the fingerprint of the cluster's original key, which every certificate for the cluster, or for a
 * cluster restored from it, contains.
 */
export const firstKeyOf = ({ clusterCertificate }: Initialization): string =>
  keyFingerprintOf(parseCertificate(clusterCertificate));

/**
 * Caches expiry times. Custom key stores check them several times a second, and parsing a certificate is
 * slow.
 */
const expiries = new WeakMap<Initialization, number>();

/** Returns when the certificate of the cluster or of its CA expires, in milliseconds since the epoch. */
export function expiryOfCluster({ initialization }: ClusterRecord): number {
  if (initialization === undefined) return Number.POSITIVE_INFINITY;
  const expires = expiries.get(initialization) ?? expiryOf(certificationOf(initialization));
  expiries.set(initialization, expires);
  return expires;
}

/**
 * Returns whether a certificate has expired. It uses the machine's clock, as the check of a connection does.
 */
export const hasExpired = (cluster: ClusterRecord): boolean => expiryOfCluster(cluster) < Date.now();

/**
 * Returns the cluster's new `initialization` if all `active` HSMs report certificates that differ from the
 * recorded ones. That happens after a renewal, or after a restore of a backup from before a renewal. A report
 * counts only if it is signed by the cluster key that the server has on record, because an HSM host could
 * otherwise name a CA of its own.
 */
export function followRenewal(
  cluster: ClusterRecord,
  active: readonly HsmStatus[],
): Initialization | undefined {
  const { initialization } = cluster;
  const [status] = active;
  if (initialization === undefined || status === undefined) return undefined;
  const { renewal: _former, ...first } = initialization;
  const reported = { certificate: status.clusterCertificate, trustAnchor: status.trustAnchor };
  const present = certificationOf(initialization);
  if (reported.certificate === present.certificate && reported.trustAnchor === present.trustAnchor)
    return undefined;
  try {
    const signed = active.map(({ certificate }) => {
      const checked = checkIssuer(parseChain(certificate), parseCertificate(first.clusterCertificate));
      requireClusterKey(checked, cluster.clusterKeys?.[0] ?? first.activationKey);
      return checked.renewal;
    });
    if (signed.every((hash) => hash === renewalHash(reported))) return { ...first, renewal: reported };
    return initialization.renewal && signed.every((hash) => hash === undefined) ? first : undefined;
  } catch (error) {
    if (error instanceof HsmError) return undefined;
    throw error;
  }
}
