/**
 * Validates the two certificates of InitializeCluster ("Initialize the cluster", CloudHSM user guide): the
 * customer's CA, which is self-signed, and the certificate that it issued for the cluster's signing request.
 */
import type { KeyObject, X509Certificate } from 'node:crypto';
import type { InitializeClusterRequest } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { parsePublicKey, parseX509 } from '@lockholm/base/crypto/untrusted';
import { isIssuedBy, isOfCluster, isValid, MAX_PEM_LENGTH } from '@lockholm/keys/hsm/protocol/chain';
import { CertificationRequest } from '@peculiar/asn1-csr';
import { AsnParser, AsnSerializer } from '@peculiar/asn1-schema';
import { invalidRequest } from '../../errors.ts';
import type { Initialization } from '../../model/cluster.ts';

/**
 * Validates both certificates against the signing request. Throws CloudHsmInvalidRequestException with the
 * reason.
 */
export function initializationOf(
  { SignedCert, TrustAnchor }: InitializeClusterRequest,
  csr: string,
  now: number,
): Initialization {
  const anchor = parse(TrustAnchor, 'TrustAnchor');
  const signed = parse(SignedCert, 'SignedCert');
  require_(isIssuedBy(anchor, anchor), 'TrustAnchor is not self-signed');
  require_(
    requestedKey(csr)?.equals(signed.publicKey) === true,
    "SignedCert does not match this cluster's certificate signing request: the public keys differ",
  );
  require_(isIssuedBy(signed, anchor), 'SignedCert is not signed by TrustAnchor');
  require_(isOfCluster(signed), 'SignedCert has a different subject from the certificate signing request');
  require_(isValid(anchor, now), 'TrustAnchor is not valid now');
  require_(isValid(signed, now), 'SignedCert is not valid now');
  return { clusterCertificate: signed.toString(), trustAnchor: anchor.toString() };
}

function parse(pem: string, what: string): X509Certificate {
  require_(pem.length <= MAX_PEM_LENGTH, `${what} has more than ${MAX_PEM_LENGTH} characters`);
  require_(pem.split('-----BEGIN CERTIFICATE-----').length === 2, `${what} is not one certificate in PEM`);
  const certificate = parseX509(pem);
  if (certificate !== undefined) return certificate;
  throw invalidRequest(
    `${what} cannot be read as an X.509 certificate with an RSA, EdDSA or ML-DSA key, or a key on a named curve.`,
  );
}

function requestedKey(csr: string): KeyObject | undefined {
  const der = Buffer.from(csr.replaceAll(/-----[^-]+-----|\s/g, ''), 'base64');
  const { certificationRequestInfo } = AsnParser.parse(der, CertificationRequest);
  const spki = Buffer.from(AsnSerializer.serialize(certificationRequestInfo.subjectPKInfo));
  return parsePublicKey(spki);
}

function require_(holds: boolean, message: string): void {
  if (!holds) throw invalidRequest(`${message}.`);
}
