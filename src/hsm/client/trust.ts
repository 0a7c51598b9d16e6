/** How a client verifies the identity of an HSM. */
import { timingSafeEqual, type X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import {
  certificateFingerprint,
  checkChain,
  identityFingerprint,
  isOfCluster,
  parseCertificate,
  peerChain,
  requireClusterKey,
  spkiOf,
  untrusted,
} from '../protocol/chain.ts';

/**
 * The identity that a client expects of an HSM.
 * - `anchor`: the customer's CA certificate (PEM).
 * - `allowLocked`: accept a locked HSM, in order to unlock it. Never send it passwords or plaintext, because its host
 *   can obtain its TLS key.
 * - `clusterCertificate`: pins the cluster's certificate by fingerprint, because the CA may have signed others.
 * - `clusterKey`: pins the cluster's key by fingerprint, because its predecessors may have been copied.
 * - `identity`: the fingerprint (SHA-256 of the public key, hexadecimal) of an HSM that has no certificate yet, as
 *   reported by its host.
 */
export type Trust =
  | {
      readonly anchor: string;
      readonly clusterCertificate?: string;
      readonly clusterKey?: string | undefined;
      readonly clusterId?: string;
      readonly allowLocked: boolean;
    }
  | { readonly identity: string };

export interface HsmPeer {
  /** Empty if only the identity is known. */
  readonly hsmId: string;
  readonly clusterId: string;
  readonly locked: boolean;
  /** In PEM. It is shared by all clusters of a family. Empty if only the identity is known. */
  readonly clusterCertificate: string;
  /** Fingerprints of the cluster's key and its predecessors, newest first. Empty if only the identity is known. */
  readonly clusterKeys: readonly string[];
}

/** Returns the HSM's identity after a handshake. Throws `untrusted` unless its certificates satisfy `trust`. */
export function checkPeer(socket: TLSSocket, trust: Trust): HsmPeer {
  const chain = peerChain(socket);
  const [leaf] = chain;
  if (leaf === undefined) throw untrusted('the HSM shows no certificate');
  if ('identity' in trust) return checkIdentity(leaf, trust.identity);
  // Without a cluster's certificate, `checkChain` refuses the issuer.
  const end = Math.max(1, chain.findIndex(isOfCluster));
  const cluster = chain[end];
  if (cluster === undefined) throw untrusted('the HSM shows no certificate of its cluster');
  const { hsmId, clusterId, use, clusterKeys } = checkChain(
    chain.slice(0, end),
    cluster,
    parseCertificate(trust.anchor),
  );
  if (trust.clusterCertificate !== undefined && trust.clusterCertificate !== certificateFingerprint(cluster))
    throw untrusted("the HSM's issuer is not the certificate of this cluster");
  if (trust.clusterId !== undefined && trust.clusterId !== clusterId)
    throw untrusted(`the HSM belongs to cluster ${clusterId}`);
  requireClusterKey({ clusterKeys }, trust.clusterKey);
  if (use === 'locked' && !trust.allowLocked) throw untrusted('the HSM is locked');
  return { hsmId, clusterId, locked: use === 'locked', clusterCertificate: cluster.toString(), clusterKeys };
}

function checkIdentity(leaf: X509Certificate, identity: string): HsmPeer {
  const shown = Buffer.from(identityFingerprint(spkiOf(leaf)));
  const expected = Buffer.from(identity.toLowerCase());
  if (shown.length !== expected.length || !timingSafeEqual(shown, expected))
    throw untrusted('the HSM has another identity');
  return { hsmId: '', clusterId: '', locked: true, clusterCertificate: '', clusterKeys: [] };
}
