/**
 * Creates a single-use customer CA that signs one HSM cluster's certificate. The CA's private key is never
 * stored, so it cannot certify an impostor later.
 */

import { DAY_MS } from '@lockholm/base/clock';
import { distinguishedName, issueCertificate } from '@lockholm/base/crypto/certificates';
import { CertificationRequest } from '@peculiar/asn1-csr';
import { AsnConvert } from '@peculiar/asn1-schema';
import { Certificate, type Name, type SubjectPublicKeyInfo } from '@peculiar/asn1-x509';
import { newKey, spkiOfKey } from '../certificates.ts';
import { parseCertificate } from '../protocol/chain.ts';

/** This CA cannot sign again, so its certificates have no expiry (RFC 5280, section 4.1.2.5). */
const NO_EXPIRY = new Date('9999-12-31T23:59:59Z');

/** Creates a CA and signs the cluster's signing request with it. The request and both results are PEM. */
export function certifyCluster(clusterId: string, csr: string): { anchor: string; certificate: string } {
  const der = Buffer.from(csr.replaceAll(/-----[^-]+-----|\s/g, ''), 'base64');
  const { subject, subjectPKInfo } = AsnConvert.parse(der, CertificationRequest).certificationRequestInfo;
  return certify(clusterId, subject, subjectPKInfo);
}

/** Like `certifyCluster`, for the key and subject of the cluster's present certificate. */
export function recertifyCluster(
  clusterId: string,
  present: string,
): { anchor: string; certificate: string } {
  const { tbsCertificate } = AsnConvert.parse(parseCertificate(present).raw, Certificate);
  return certify(clusterId, tbsCertificate.subject, tbsCertificate.subjectPublicKeyInfo);
}

function certify(clusterId: string, subject: Name, subjectPKInfo: SubjectPublicKeyInfo) {
  const issuer = distinguishedName({ CN: `CA of ${clusterId}` });
  const ca = { issuer, issuerKey: newKey(), from: new Date(Date.now() - DAY_MS), to: NO_EXPIRY };
  return {
    anchor: issueCertificate({ ...ca, subject: issuer, spki: spkiOfKey(ca.issuerKey) }),
    certificate: issueCertificate({ ...ca, subject, spki: Buffer.from(AsnConvert.serialize(subjectPKInfo)) }),
  };
}
