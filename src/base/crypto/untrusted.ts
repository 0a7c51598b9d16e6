/**
 * Parses public keys and certificates that a client or a peer has sent (docs/internals/untrusted-keys.md).
 *
 * OpenSSL computes with a key while it parses it, even inside a certificate that nobody has verified yet. A
 * key of 544 bytes on a curve of the sender's choice costs about a second. So the algorithm and the sizes are
 * checked first.
 */
import { createPublicKey, type KeyObject, X509Certificate } from 'node:crypto';
import { type Element, fits, hexOf, membersOf, parseDer, tags } from './ber.ts';

/** The contents of the object identifiers of key algorithms, in hexadecimal. */
export const algorithmIds = {
  rsa: '2a864886f70d010101',
  rsaPss: '2a864886f70d01010a',
  ec: '2a8648ce3d0201',
  ed25519: '2b6570',
} as const;

/** The algorithms whose keys have a fixed size and no parameters: EdDSA (RFC 8410) and ML-DSA (RFC 9881). */
const FIXED_SIZE: readonly (string | undefined)[] = [
  algorithmIds.ed25519,
  '2b6571',
  '608648016503040311',
  '608648016503040312',
  '608648016503040313',
];
/** The limits of RSA keys in bytes, including a byte for the sign: 16,384 and 64 bits, as in OpenSSL. */
const MAX_MODULUS_SIZE = 2049;
const MAX_EXPONENT_SIZE = 9;
/** The limit of a key or a certificate in DER, in bytes. */
const MAX_SIZE = 16 * 1024;
/** The identifiers of the extensions subjectAltName and nameConstraints. */
const ALTERNATIVE_NAMES = '551d11';
const NAME_CONSTRAINTS = '551d1e';
/** This many comparisons of a name with a constraint take about 15 ms. */
const MAX_NAME_CHECKS = 50_000;

const BEGIN = '-----BEGIN CERTIFICATE-----';
const END = '-----END CERTIFICATE-----';

/**
 * Parses a SubjectPublicKeyInfo in DER (RFC 5280, section 4.1). Returns undefined unless it is an RSA, EdDSA
 * or ML-DSA key, or a key on a named curve. The caller checks that it supports the key's type and size.
 */
export function parsePublicKey(spki: Uint8Array): KeyObject | undefined {
  if (spki.length > MAX_SIZE || !isBoundedKey(parseDer(spki))) return undefined;
  try {
    return createPublicKey({ key: Buffer.from(spki), format: 'der', type: 'spki' });
  } catch {
    return undefined;
  }
}

/**
 * Parses a certificate in DER, or the first certificate in a PEM text, without verifying it. Returns
 * undefined if it is malformed, or has a kind of key that `parsePublicKey` refuses.
 */
export function parseX509(encoded: Uint8Array | string): X509Certificate | undefined {
  const der = typeof encoded === 'string' ? firstCertificateIn(encoded) : Buffer.from(encoded);
  if (der === undefined || boundedFields(der) === undefined) return undefined;
  try {
    // Node searches any input for PEM first. Given the DER, it could find another certificate in a field.
    return new X509Certificate(`${BEGIN}\n${der.toString('base64').replace(/.{1,64}/g, '$&\n')}${END}\n`);
  } catch {
    return undefined;
  }
}

/**
 * Whether OpenSSL may parse and verify this chain of certificates in DER. Each key must be cheap to parse and
 * to use. OpenSSL also compares the names of each certificate with the name constraints of all its issuers
 * (RFC 5280, section 6.1.3), even if the root is not trusted. It limits that work only for each pair of
 * certificates, so a chain of twelve can take many seconds.
 */
export function isBoundedChain(certificates: readonly Uint8Array[]): boolean {
  let [names, constraints] = [0, 0];
  for (const certificate of certificates) {
    const fields = boundedFields(certificate);
    if (fields === undefined) return false;
    names += countElements(fields.subject) + countInExtensions(fields.extensions, ALTERNATIVE_NAMES);
    constraints += countInExtensions(fields.extensions, NAME_CONSTRAINTS);
  }
  return constraints === 0 || names * constraints <= MAX_NAME_CHECKS;
}

/** Returns fields of a certificate in DER, or undefined unless its key is cheap to parse and to use. */
function boundedFields(der: Uint8Array) {
  if (der.length > MAX_SIZE) return undefined;
  const fields = membersOf(membersOf(parseDer(der))[0]);
  // The subject follows the optional version, the serial number, algorithm, issuer and validity.
  const [subject, key, ...optional] = fields.slice(fields[0]?.tag === tags.explicit0 ? 5 : 4);
  if (subject === undefined || !isBoundedKey(key)) return undefined;
  return { subject, extensions: optional.flatMap(({ members }) => members.flatMap(membersOf)) };
}

/** Counts the primitive elements in a value. That is at least the number of names in it. */
const countElements = ({ members }: Element): number =>
  members.length === 0 ? 1 : members.reduce((sum, member) => sum + countElements(member), 0);

/** Counts the elements in the extensions with this identifier. A value that is not DER counts as infinite. */
function countInExtensions(extensions: readonly Element[], id: string): number {
  let count = 0;
  for (const { members } of extensions) {
    if (hexOf(members[0], tags.oid) !== id) continue;
    const value = parseDer(members.at(-1)?.content ?? Buffer.of());
    count += value === undefined ? Number.POSITIVE_INFINITY : countElements(value);
  }
  return count;
}

function firstCertificateIn(pem: string): Buffer | undefined {
  const start = pem.indexOf(BEGIN);
  const end = pem.indexOf(END, start);
  return start < 0 || end < 0 ? undefined : Buffer.from(pem.slice(start + BEGIN.length, end), 'base64');
}

/** Whether parsing this SubjectPublicKeyInfo, and verifying a signature with it, take only milliseconds. */
function isBoundedKey(spki: Element | undefined): boolean {
  const [identifier, key] = membersOf(spki);
  const [algorithm, parameters] = membersOf(identifier);
  const id = hexOf(algorithm, tags.oid);
  if (key?.tag !== tags.bitString) return false;
  // RFC 5480, section 2.1.1, allows only named curves.
  if (id === algorithmIds.ec) return parameters?.tag === tags.oid;
  if (id !== algorithmIds.rsa && id !== algorithmIds.rsaPss) return FIXED_SIZE.includes(id);
  // The first byte of a BIT STRING counts its unused bits.
  const [modulus, exponent] = membersOf(parseDer(key.content.subarray(1)));
  return fits(modulus, tags.integer, MAX_MODULUS_SIZE) && fits(exponent, tags.integer, MAX_EXPONENT_SIZE);
}
