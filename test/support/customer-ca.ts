/**
 * A customer's CA: a self-signed certificate that signs requests. Its key is P-256, which takes no time to
 * generate. The system tests of the documents use an RSA key and openssl, as the CloudHSM user guide does.
 */
import { CertificationRequest } from '@peculiar/asn1-csr';
import { AsnConvert } from '@peculiar/asn1-schema';
import type { Name } from '@peculiar/asn1-x509';
import { DAY_MS } from '../../src/base/clock.ts';
import { distinguishedName, issueCertificate } from '../../src/base/crypto/certificates.ts';
import { newKey, spkiOfKey } from '../../src/keys/hsm/certificates.ts';

export interface CustomerCa {
  /** PEM. */
  readonly certificate: string;
  /**
   * Returns the certificate for a signing request, both PEM. `subject` replaces the requested one, and `ms`
   * the lifetime.
   */
  sign(csr: string, subject?: Name, ms?: number): string;
}

export function makeCustomerCa(days = 3652): CustomerCa {
  const issuerKey = newKey();
  const issuer = distinguishedName({ CN: 'Customer CA' });
  const issue = (subject: Name, spki: Uint8Array, ms = days * DAY_MS): string =>
    issueCertificate({
      spki,
      subject,
      issuer,
      issuerKey,
      from: new Date(),
      to: new Date(Date.now() + ms),
    });
  return {
    certificate: issue(issuer, spkiOfKey(issuerKey)),
    sign(csr, subject, ms) {
      const der = Buffer.from(csr.replace(/-----.*-----/g, ''), 'base64');
      const request = AsnConvert.parse(der, CertificationRequest).certificationRequestInfo;
      return issue(subject ?? request.subject, Buffer.from(AsnConvert.serialize(request.subjectPKInfo)), ms);
    },
  };
}
