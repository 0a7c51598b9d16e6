/**
 * Builds X.509 certificates with an ASN.1 library, and signs them with ECDSA P-256 and SHA-256 (RFC 5758,
 * section 3.2).
 */
import { type KeyObject, sign } from 'node:crypto';
import { AsnConvert } from '@peculiar/asn1-schema';
import {
  AlgorithmIdentifier,
  AttributeTypeAndValue,
  AttributeValue,
  Certificate,
  type Extension,
  Extensions,
  id_ce_nameConstraints,
  Name,
  RelativeDistinguishedName,
  SubjectPublicKeyInfo,
  TBSCertificate,
  Validity,
  Version,
} from '@peculiar/asn1-x509';
import { randomBytes } from './random.ts';
import { parseX509 } from './untrusted.ts';

export const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2';
const attributes = { CN: '2.5.4.3', O: '2.5.4.10', OU: '2.5.4.11', description: '2.5.4.13' } as const;
const SERIAL_SIZE = 16;

export interface CertificateContent {
  /** SubjectPublicKeyInfo in DER. */
  readonly spki: Uint8Array;
  readonly subject: Name;
  readonly issuer: Name;
  readonly issuerKey: KeyObject;
  readonly from: Date;
  readonly to: Date;
  readonly extensions?: readonly Extension[];
}

/** Signs a certificate with a random serial number, and returns it in PEM. */
export function issueCertificate(certificate: CertificateContent): string {
  const { spki, subject, issuer, issuerKey, from, to, extensions } = certificate;
  const serial = randomBytes(SERIAL_SIZE);
  // Keep the serial number positive and its length fixed (RFC 5280, section 4.1.2.2).
  serial[0] = ((serial[0] ?? 0) & 0x3f) | 0x40;
  const signatureAlgorithm = new AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 });
  const tbsCertificate = new TBSCertificate({
    version: Version.v3,
    serialNumber: arrayBuffer(serial),
    signature: signatureAlgorithm,
    issuer,
    validity: new Validity({ notBefore: from, notAfter: to }),
    subject,
    subjectPublicKeyInfo: AsnConvert.parse(spki, SubjectPublicKeyInfo),
    ...(extensions !== undefined && { extensions: new Extensions([...extensions]) }),
  });
  const signatureValue = signStructure(tbsCertificate, issuerKey);
  return pemOf('CERTIFICATE', new Certificate({ tbsCertificate, signatureAlgorithm, signatureValue }));
}

/** Whether a CA's certificate, in PEM, limits the names that the CA vouches for. False if it is malformed. */
export function hasNameConstraints(pem: string): boolean {
  try {
    const der = parseX509(pem)?.raw;
    const extensions = der && AsnConvert.parse(der, Certificate).tbsCertificate.extensions;
    return extensions?.some(({ extnID }) => extnID === id_ce_nameConstraints) ?? false;
  } catch {
    return false;
  }
}

/** Builds an X.501 name with one UTF-8 attribute per component, in the given order. */
export const distinguishedName = (values: Partial<Record<keyof typeof attributes, string>>): Name =>
  new Name(
    Object.entries(values).map(
      ([type, value]) =>
        new RelativeDistinguishedName([
          new AttributeTypeAndValue({
            type: attributes[type as keyof typeof attributes],
            value: new AttributeValue({ utf8String: value }),
          }),
        ]),
    ),
  );

/** Signs the DER encoding of an ASN.1 structure, using SHA-256. */
export const signStructure = (structure: object, key: KeyObject): ArrayBuffer =>
  arrayBuffer(sign('sha256', Buffer.from(AsnConvert.serialize(structure)), key));

const arrayBuffer = (bytes: Buffer): ArrayBuffer => new Uint8Array(bytes).buffer;

/** Encodes an ASN.1 structure as a PEM block with the given label. */
export function pemOf(label: string, structure: object): string {
  const text = Buffer.from(AsnConvert.serialize(structure)).toString('base64');
  return `-----BEGIN ${label}-----\n${text.replace(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`;
}
