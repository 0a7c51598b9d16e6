/** A customer's CA that signs one cluster. Its key is never stored, so it cannot certify an impostor later. */
import { CertificationRequest } from '@peculiar/asn1-csr';
import { AsnConvert } from '@peculiar/asn1-schema';
import { distinguishedName, issueCertificate } from '../../core/certificates.ts';
import { DAY_MS } from '../../core/clock.ts';
import { newKey, spkiOfKey } from '../certificates.ts';

/** A cluster's certificate cannot be renewed, so it has no expiry (RFC 5280, section 4.1.2.5). */
const NO_EXPIRY = new Date('9999-12-31T23:59:59Z');

/** Returns the certificates of a new CA and of the cluster. They and the signing request are PEM. */
export function certifyCluster(clusterId: string, csr: string): { anchor: string; certificate: string } {
  const der = Buffer.from(csr.replaceAll(/-----[^-]+-----|\s/g, ''), 'base64');
  const { subject, subjectPKInfo } = AsnConvert.parse(der, CertificationRequest).certificationRequestInfo;
  const issuer = distinguishedName({ CN: `CA of ${clusterId}` });
  const ca = { issuer, issuerKey: newKey(), from: new Date(Date.now() - DAY_MS), to: NO_EXPIRY };
  return {
    anchor: issueCertificate({ ...ca, subject: issuer, spki: spkiOfKey(ca.issuerKey) }),
    certificate: issueCertificate({ ...ca, subject, spki: Buffer.from(AsnConvert.serialize(subjectPKInfo)) }),
  };
}
