/** How a client verifies the identity of an HSM. */
import { timingSafeEqual, type X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import {
  certificateFingerprint,
  checkIssuer,
  identityFingerprint,
  isOfCluster,
  isValidChain,
  parseCertificate,
  peerChain,
  requireAnchor,
  requireClusterKey,
  spkiOf,
  untrusted,
  untrustedBecause,
} from '../protocol/chain.ts';

/**
 * The identity that a client expects of an HSM.
 * - `anchor`: the customer's CA certificate (PEM).
 * - `allowLocked`: accept a locked HSM, in order to unlock it. Never send it passwords or plaintext, because
 *   its host can obtain its TLS key.
 * - `allowExpired`: accept certificates that are not valid now. The CA then vouches for nothing, so the
 *   caller MUST send nothing unless it has pinned the cluster's key.
 * - `clusterCertificate`: pins the cluster's certificate by fingerprint, because the CA may have signed
 *   others.
 * - `family`: pins the cluster by the fingerprint of that certificate's key, which stays the same after a
 *   renewal.
 * - `clusterKey`: pins the cluster's current key by fingerprint, because the keys that it replaced may have
 *   been copied.
 * - `identity`: the fingerprint (SHA-256 of the public key, hexadecimal) of an HSM that has no certificate
 *   yet, as reported by its host.
 */
export type Trust =
  | {
      readonly anchor: string;
      readonly clusterCertificate?: string;
      readonly family?: string | undefined;
      readonly clusterKey?: string | undefined;
      readonly clusterId?: string;
      readonly allowLocked: boolean;
      readonly allowExpired?: boolean;
    }
  | { readonly identity: string };

export interface HsmPeer {
  /** Empty if only the identity is known. */
  readonly hsmId: string;
  readonly clusterId: string;
  readonly locked: boolean;
  /**
   * Whether a certificate is outside its validity period. Such an HSM is accepted only with `allowExpired`.
   */
  readonly isExpired: boolean;
  /**
   * The cluster's certificate in PEM, or empty if only the identity is known. All clusters of a family (a
   * cluster and those restored from its backups) have the same key in it.
   */
  readonly clusterCertificate: string;
  /**
   * Fingerprints of the cluster's key and its predecessors, newest first. Empty if only the identity is
   * known.
   */
  readonly clusterKeys: readonly string[];
}

/**
 * Returns the HSM's identity after a handshake. Throws `untrusted` unless its certificates satisfy `trust`.
 */
export function checkPeer(socket: TLSSocket, trust: Trust): HsmPeer {
  const chain = peerChain(socket);
  const [leaf] = chain;
  if (leaf === undefined) throw untrusted('the HSM shows no certificate');
  if ('identity' in trust) return checkIdentity(leaf, trust.identity);
  // Find the cluster's certificate in the chain. If it is missing, take the second certificate, which
  // `checkIssuer` then refuses.
  const end = Math.max(1, chain.findIndex(isOfCluster));
  const cluster = chain[end];
  if (cluster === undefined) throw untrusted('the HSM shows no certificate of its cluster');
  const shown = chain.slice(0, end);
  const anchor = parseCertificate(trust.anchor);
  requireAnchor(cluster, anchor);
  const { hsmId, clusterId, use, clusterKeys } = checkIssuer(shown, cluster);
  const isExpired = !isValidChain(shown, cluster, anchor, Date.now());
  if (isExpired && !trust.allowExpired) throw untrustedBecause('expired');
  if (
    (trust.clusterCertificate !== undefined &&
      trust.clusterCertificate !== certificateFingerprint(cluster)) ||
    (trust.family !== undefined && trust.family !== clusterKeys.at(-1))
  )
    throw untrusted("the HSM's issuer is not the certificate of this cluster");
  if (trust.clusterId !== undefined && trust.clusterId !== clusterId)
    throw untrusted(`the HSM belongs to cluster ${clusterId}`);
  requireClusterKey({ clusterKeys }, trust.clusterKey);
  if (use === 'locked' && !trust.allowLocked) throw untrustedBecause('locked');
  return {
    hsmId,
    clusterId,
    locked: use === 'locked',
    isExpired,
    clusterCertificate: cluster.toString(),
    clusterKeys,
  };
}

function checkIdentity(leaf: X509Certificate, identity: string): HsmPeer {
  const shown = Buffer.from(identityFingerprint(spkiOf(leaf)));
  const expected = Buffer.from(identity.toLowerCase());
  if (shown.length !== expected.length || !timingSafeEqual(shown, expected))
    throw untrusted('the HSM has another identity');
  return {
    hsmId: '',
    clusterId: '',
    locked: true,
    isExpired: false,
    clusterCertificate: '',
    clusterKeys: [],
  };
}
