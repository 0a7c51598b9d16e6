/**
 * Verifies certificate chains of the attestation documents of Nitro Enclaves and NitroTPM (RFC 5280, section
 * 6.1). Only the subset that these chains need is implemented: every signature is ECDSA with P-384 and
 * SHA-384, and there are no policies, name constraints or revocation lists.
 */
import { type KeyObject, verify, type X509Certificate } from 'node:crypto';
import { promisify } from 'node:util';
import { parseX509 } from '@lockholm/base/crypto/untrusted';
import { AsnConvert } from '@peculiar/asn1-schema';
import { BasicConstraints, Certificate, KeyUsage, KeyUsageFlags } from '@peculiar/asn1-x509';
import { InvalidDocument } from './document.ts';

const ECDSA_WITH_SHA384 = '1.2.840.10045.4.3.3';
const BASIC_CONSTRAINTS = '2.5.29.19';
const KEY_USAGE = '2.5.29.15';
const SUPPORTED_EXTENSIONS: readonly string[] = [BASIC_CONSTRAINTS, KEY_USAGE];

/** Verifies a signature on the thread pool, because a signature with P-384 takes up to a millisecond. */
const verifyAsync = promisify(verify);

/** One certificate of a chain. `usage` has its key usage flags. */
interface Link {
  readonly certificate: X509Certificate;
  readonly parsed: Certificate;
  readonly usage: number;
  readonly constraints: BasicConstraints;
}

/**
 * Verifies a chain and returns the public key of its last certificate. `chain` is in DER and begins with its
 * root, which must be one of `roots`. `time` is in milliseconds. Rejects with InvalidDocument.
 */
export async function verifyChain(
  chain: readonly Uint8Array[],
  roots: readonly X509Certificate[],
  time: number,
): Promise<KeyObject> {
  const links = chain.map(parseLink);
  const [root, ...issued] = links;
  if (root === undefined || !roots.some(({ raw }) => raw.equals(root.certificate.raw)))
    throw new InvalidDocument('its root certificate is not trusted');
  for (const [i, link] of links.entries()) requireUsable(link, links.length - 1 - i, time);
  let issuer = root;
  for (const link of issued) {
    if (!link.certificate.checkIssued(issuer.certificate) || !(await isSignedBy(link, issuer)))
      throw new InvalidDocument('its certificates do not form a chain');
    issuer = link;
  }
  return issuer.certificate.publicKey;
}

/** Returns whether `key` is a P-384 key and verifies the signature. `dsaEncoding` is as in node:crypto. */
export const isSigned = (
  data: Uint8Array,
  key: KeyObject,
  signature: Uint8Array,
  dsaEncoding: 'der' | 'ieee-p1363',
): Promise<boolean> =>
  key.asymmetricKeyDetails?.namedCurve === 'secp384r1'
    ? verifyAsync('sha384', data, { key, dsaEncoding }, signature)
    : Promise.resolve(false);

function parseLink(der: Uint8Array): Link {
  const certificate = parseX509(der);
  if (certificate === undefined) throw new InvalidDocument('it has an invalid certificate');
  try {
    const parsed = AsnConvert.parse(der, Certificate);
    const value = (type: string) =>
      parsed.tbsCertificate.extensions?.find(({ extnID }) => extnID === type)?.extnValue;
    const usage = value(KEY_USAGE);
    const constraints = value(BASIC_CONSTRAINTS);
    return {
      certificate,
      parsed,
      usage: usage === undefined ? 0 : AsnConvert.parse(usage, KeyUsage).toNumber(),
      constraints:
        constraints === undefined ? new BasicConstraints() : AsnConvert.parse(constraints, BasicConstraints),
    };
  } catch {
    throw new InvalidDocument('it has an invalid certificate');
  }
}

/**
 * Throws InvalidDocument unless a certificate is valid at `time` and may have its position in the chain.
 * `below` is the number of certificates that follow it.
 */
function requireUsable({ certificate, parsed, usage, constraints }: Link, below: number, time: number): void {
  if (time < certificate.validFromDate.getTime() || time > certificate.validToDate.getTime())
    throw new InvalidDocument('one of its certificates is expired or not valid yet');
  const needed = below === 0 ? KeyUsageFlags.digitalSignature : KeyUsageFlags.keyCertSign;
  const { cA, pathLenConstraint = below } = constraints;
  const { extensions = [] } = parsed.tbsCertificate;
  const isSupported = extensions.every(
    ({ extnID, critical }) => !critical || SUPPORTED_EXTENSIONS.includes(extnID),
  );
  // The path length is `below - 1`, because the last certificate does not count as part of the path.
  if ((usage & needed) === 0 || cA !== below > 0 || pathLenConstraint < below - 1 || !isSupported)
    throw new InvalidDocument('one of its certificates is not valid for this purpose');
}

async function isSignedBy({ parsed }: Link, issuer: Link): Promise<boolean> {
  const { tbsCertificateRaw, signatureAlgorithm, signatureValue } = parsed;
  if (tbsCertificateRaw === undefined || signatureAlgorithm.algorithm !== ECDSA_WITH_SHA384) return false;
  const data = new Uint8Array(tbsCertificateRaw);
  return isSigned(data, issuer.certificate.publicKey, new Uint8Array(signatureValue), 'der');
}
