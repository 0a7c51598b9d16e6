/**
 * The certificates that a cluster has now. The server cannot change them: it follows what the HSMs have
 * signed.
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
} from '../../../../keys/hsm/protocol/chain.ts';
import { HsmError } from '../../../../keys/hsm/protocol/errors.ts';
import type { HsmStatus } from '../../../../keys/hsm-host/messages.ts';
import type { ClusterRecord, Initialization } from '../cluster.ts';

export const certificationOf = ({
  renewal,
  clusterCertificate,
  trustAnchor,
}: Initialization): Certification => renewal ?? { certificate: clusterCertificate, trustAnchor };

/** The fingerprint of the first key, which every certificate of the family has. */
export const firstKeyOf = ({ clusterCertificate }: Initialization): string =>
  keyFingerprintOf(parseCertificate(clusterCertificate));

/** Key stores ask several times a second, and parsing a certificate is slow. */
const expiries = new WeakMap<Initialization, number>();

/** Returns when the certificate of the cluster or of its CA expires, in milliseconds since the epoch. */
export function expiryOfCluster({ initialization }: ClusterRecord): number {
  if (initialization === undefined) return Number.POSITIVE_INFINITY;
  const expires = expiries.get(initialization) ?? expiryOf(certificationOf(initialization));
  expiries.set(initialization, expires);
  return expires;
}

/** This uses the machine's clock, as the check of a connection does. */
export const hasExpired = (cluster: ClusterRecord): boolean => expiryOfCluster(cluster) < Date.now();

/**
 * Returns the row's new `initialization` if all `active` HSMs have other certificates than the row: after a
 * renewal, or after a restore from before one. A report counts only if the pinned cluster key has signed it,
 * because a host could otherwise name a CA of its own.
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
