/**
 * Verifies the certificate chain of an HSM. The customer's CA signs the cluster's certificate, and the
 * cluster's key signs the certificate of each HSM ("Initialize the cluster", CloudHSM user guide). If the
 * cluster's key was replaced, the chain also has a certificate for each new key, issued by the key before it.
 *
 * `openssl x509 -req` creates the cluster's certificate without CA extensions, so path validation by RFC 5280
 * would refuse the chain. This file therefore checks each link itself.
 *
 * The subject of an HSM's certificate has the HSM id as CN, the cluster id as O, and a `CertificateUse` as
 * OU.
 */
import { createHash, type KeyObject, type X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { parseX509 } from '@lockholm/base/crypto/untrusted';
import { HsmError } from './errors.ts';

/** O in the subject of every cluster's signing request, which the customer's CA keeps. */
export const CLUSTER_ORGANIZATION = 'Lockholm HSM cluster';

/** OU in the certificate of a cluster key that replaced another. */
export const CLUSTER_KEY_UNIT = 'cluster-key';
/**
 * How often a cluster's key can be replaced, including the replacement at activation. Every receipt (a
 * statement that an HSM has signed) includes the whole chain, and 100 receipts must fit into one message.
 */
export const MAX_KEY_REPLACEMENTS = 6;

/**
 * The purpose of an HSM's certificate. Only an unlocked HSM has the key of an `active` certificate. A locked
 * HSM uses its `locked` certificate for the connection on which a client unlocks it.
 */
export type CertificateUse = 'active' | 'locked';

export interface HsmCertificate {
  readonly hsmId: string;
  readonly clusterId: string;
  readonly use: CertificateUse;
  /** The fingerprints of the key that issued it and of that key's predecessors, newest first. */
  readonly clusterKeys: readonly string[];
  /**
   * The `renewalHash` of the certificates that an administrator has installed. Undefined if the certificates
   * were never renewed.
   */
  readonly renewal: string | undefined;
}

/** A cluster's certificate, and that of the CA that signed it, in PEM. */
export interface Certification {
  readonly certificate: string;
  readonly trustAnchor: string;
}

/** The limit on "SignedCert" and "TrustAnchor" of InitializeCluster, even if the API model allows more. */
export const MAX_PEM_LENGTH = 5000;
export const NOT_VALID_NOW = 'the certificate of the cluster, or of its CA, has expired or is not valid yet';

/**
 * Verifies the chain, or throws `untrusted`. This proves only that the HSM belongs to one of the customer's
 * clusters. To require a specific cluster, also compare the certificate's fingerprint, and call
 * `requireClusterKey`. `shown` is the HSM's certificate, then those of replaced cluster keys, newest first.
 */
export function checkChain(
  shown: readonly X509Certificate[],
  cluster: X509Certificate,
  anchor: X509Certificate,
  now = Date.now(),
): HsmCertificate {
  requireAnchor(cluster, anchor);
  const checked = checkIssuer(shown, cluster);
  if (!isValidChain(shown, cluster, anchor, now)) throw untrustedBecause('expired');
  return checked;
}

/** Throws `untrusted` unless the CA has signed the cluster's certificate. It checks no dates. */
export function requireAnchor(cluster: X509Certificate, anchor: X509Certificate): void {
  require_(anchor.verify(anchor.publicKey), 'the trust anchor is not self-signed');
  require_(isIssuedBy(cluster, anchor), "the trust anchor did not sign the cluster's certificate");
}

/**
 * Verifies the part of the chain that the cluster has signed, or throws `untrusted`. It checks no dates and
 * no CA, so the caller MUST know the cluster's key by other means, or check both itself.
 */
export function checkIssuer(shown: readonly X509Certificate[], cluster: X509Certificate): HsmCertificate {
  const [hsm, ...keys] = shown;
  if (hsm === undefined) throw untrusted('the HSM shows no certificate');
  require_(isOfCluster(cluster), "the HSM's issuer is not the certificate of a cluster");
  require_(
    isUnder(shown, cluster.publicKey) && (keys.at(-1) ?? hsm).issuer === cluster.subject,
    "the cluster did not issue the HSM's certificate",
  );
  const subject = subjectOf(hsm);
  const use = subject.get('OU');
  if (use !== 'active' && use !== 'locked') throw untrusted('the certificate is not an HSM certificate');
  const clusterKeys = [...keys, cluster].map(keyFingerprintOf);
  const hsmId = subject.get('CN') ?? '';
  const clusterId = subject.get('O') ?? '';
  return { hsmId, clusterId, use, clusterKeys, renewal: renewalIn(hsm) };
}

/**
 * Whether the certificates of the HSM, the cluster and the CA are valid at `now`. The dates of replacement
 * cluster keys are ignored, because their issuers are destroyed and cannot renew them.
 */
export const isValidChain = (
  shown: readonly X509Certificate[],
  cluster: X509Certificate,
  anchor: X509Certificate,
  now: number,
): boolean => [...shown.slice(0, 1), cluster, anchor].every((each) => isValid(each, now));

/**
 * Returns the hash of a renewed cluster certificate and its CA. An HSM's certificate has this hash in its
 * subject, so that the host cannot report a forged renewal.
 */
export const renewalHash = ({ certificate, trustAnchor }: Certification): string =>
  createHash('sha256')
    .update(parseCertificate(certificate).raw)
    .update(parseCertificate(trustAnchor).raw)
    .digest('hex');

/** Returns the `renewalHash` in the subject of an HSM's certificate, if it has one. */
export const renewalIn = (hsm: X509Certificate): string | undefined => subjectOf(hsm).get('description');

/** Returns when the first of the two certificates expires, in milliseconds since 1970. */
export const expiryOf = ({ certificate, trustAnchor }: Certification): number =>
  Math.min(...[certificate, trustAnchor].map((pem) => Date.parse(parseCertificate(pem).validTo)));

/**
 * Returns the fingerprint of a certificate's key. For a cluster's certificate, it identifies the family (the
 * cluster and those restored from its backups), and stays the same after a renewal.
 */
export const keyFingerprintOf = (certificate: X509Certificate): string =>
  identityFingerprint(spkiOf(certificate));

/**
 * Whether `key` signed the last certificate, and each other one is signed by the next. Only cluster keys may
 * sign, because a host can obtain the key of a locked HSM.
 */
export const isUnder = (chain: readonly X509Certificate[], key: KeyObject): boolean =>
  chain.every(
    (each, index) =>
      each.verify(chain[index + 1]?.publicKey ?? key) &&
      (index === 0 || subjectOf(each).get('OU') === CLUSTER_KEY_UNIT),
  );

/** Throws `untrusted` unless the pinned key, or a key that it certified, issued the HSM's certificate. */
export function requireClusterKey(
  { clusterKeys }: Pick<HsmCertificate, 'clusterKeys'>,
  pinned: string | undefined,
): void {
  if (pinned !== undefined && !clusterKeys.includes(pinned)) throw untrustedBecause('not-pinned');
}

/**
 * Returns the certificates that the other end sent, in order, without verifying them. The list ends before a
 * certificate with an unsupported key.
 */
export function peerChain(socket: TLSSocket): readonly X509Certificate[] {
  const chain: X509Certificate[] = [];
  let next = socket.getPeerCertificate(true);
  while (next?.raw !== undefined && chain.length < MAX_KEY_REPLACEMENTS + 2) {
    const certificate = parseX509(next.raw);
    if (certificate === undefined) break;
    chain.push(certificate);
    if (next.issuerCertificate === next) break;
    next = next.issuerCertificate;
  }
  return chain;
}

/** Splits concatenated PEM certificates. */
export const splitChain = (pem: string): readonly string[] =>
  pem.split(/(?=-----BEGIN CERTIFICATE-----)/, MAX_KEY_REPLACEMENTS + 1);

/** Parses concatenated PEM certificates without verifying them. Throws `untrusted` if one is malformed. */
export const parseChain = (pem: string): readonly X509Certificate[] => splitChain(pem).map(parseCertificate);

/**
 * Whether this is a cluster's certificate. Other certificates from the customer's CA must not vouch for an
 * HSM.
 */
export const isOfCluster = (certificate: X509Certificate): boolean =>
  subjectOf(certificate).get('O') === CLUSTER_ORGANIZATION;

/** SHA-256 of the certificate (DER), hexadecimal, lower case. */
export const certificateFingerprint = ({ fingerprint256 }: X509Certificate): string =>
  fingerprint256.replaceAll(':', '').toLowerCase();

/** Checks the issuer name and the signature only, not extensions or dates. */
export const isIssuedBy = (child: X509Certificate, parent: X509Certificate): boolean =>
  child.issuer === parent.subject && child.verify(parent.publicKey);

/** Whether `now`, in milliseconds since 1970, is within the certificate's validity period. */
export const isValid = (certificate: X509Certificate, now: number): boolean =>
  Date.parse(certificate.validFrom) <= now && now <= Date.parse(certificate.validTo);

/** Parses the subject's attributes. No unescaping is needed, because ids contain no special characters. */
function subjectOf(certificate: X509Certificate): ReadonlyMap<string, string> {
  const lines = certificate.subject.split('\n').map((line) => line.split('=', 2));
  return new Map(lines.map(([type = '', value = '']) => [type, value]));
}

/** The identity that users compare and programs pin: SHA-256 of the public key (SPKI, DER), hexadecimal. */
export const identityFingerprint = (spki: Uint8Array): string =>
  createHash('sha256').update(spki).digest('hex');

/** Returns the certificate's public key (SPKI, DER). */
export const spkiOf = (certificate: X509Certificate): Buffer =>
  certificate.publicKey.export({ type: 'spki', format: 'der' });

/** Parses a certificate without verifying it. Throws `untrusted` if it is malformed or unsupported. */
export function parseCertificate(pem: string): X509Certificate {
  const certificate = parseX509(pem);
  if (certificate === undefined) throw untrusted('a certificate that cannot be read');
  return certificate;
}

function require_(holds: boolean, message: string): void {
  if (!holds) throw untrusted(message);
}

/** Returns the error for a peer, certificate or receipt that fails verification. */
export const untrusted = (message: string): HsmError => new HsmError('untrusted', message);

const untrustedMessages = {
  locked: 'the HSM is locked',
  expired: NOT_VALID_NOW,
  'not-pinned': "the HSM's certificate is not under the pinned cluster key",
  'expired-and-not-pinned': `${NOT_VALID_NOW}, and its key is not pinned here`,
};

/** Like `untrusted`, for the causes that callers distinguish by the error's `detail`. */
export const untrustedBecause = (kind: keyof typeof untrustedMessages): HsmError =>
  new HsmError('untrusted', untrustedMessages[kind], undefined, { kind });
