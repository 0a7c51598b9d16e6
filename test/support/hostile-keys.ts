/** Builds keys and certificates that are expensive for OpenSSL, and detects whether they reach it. */
import crypto, { randomBytes } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { mock } from 'node:test';

export const bytesOf = (value: bigint, size = Math.ceil(value.toString(16).length / 2)): Buffer =>
  Buffer.from(value.toString(16).padStart(2 * size, '0'), 'hex');

/** Encodes one DER value. Node would refuse to build some of these keys. */
export function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const size = bytesOf(BigInt(content.length));
  const length = content.length < 128 ? size : [0x80 + size.length, ...size];
  return Buffer.concat([Buffer.of(tag, ...length), content]);
}
export const integer = (value: bigint): Buffer =>
  der(0x02, bytesOf(value, (value.toString(2).length >> 3) + 1));
export const sequence = (...members: readonly Uint8Array[]): Buffer => der(0x30, ...members);
export const oid = (hex: string): Buffer => der(0x06, Buffer.from(hex, 'hex'));
export const bitString = (bytes: Uint8Array): Buffer => der(0x03, Buffer.of(0), bytes);
/** Returns a random odd INTEGER of this many bytes. */
export const large = (size: number): Buffer =>
  der(0x02, Buffer.of(0x7f), randomBytes(size - 2), Buffer.of(1));

export const RSA = sequence(oid('2a864886f70d010101'), der(0x05));
export const EC = oid('2a8648ce3d0201');
export const P256 = oid('2a8648ce3d030107');
export const DSA = oid('2a8648ce380401');

export const privateKeyInfo = (algorithm: Buffer, key: Buffer): Buffer =>
  sequence(integer(0n), algorithm, der(0x04, key));

/** Returns a DSA key of about twice `size` bytes. OpenSSL computes its public key while parsing it. */
export const dsaKey = (size: number): Buffer =>
  privateKeyInfo(sequence(DSA, sequence(large(size), large(20), integer(2n))), large(size));

/** Square roots modulo a prime of this form are slow (Tonelli-Shanks). */
const PRIME = 141n * 2n ** 640n + 1n;
const field = (value: bigint): Buffer => bytesOf(value, bytesOf(PRIME).length);
/** A compressed point on y^2 = x^3 + x + 7, so parsing it takes a square root. */
const POINT = Buffer.concat([Buffer.of(2), field(5n)]);

/** Explicit parameters of a curve (SEC 1, section C.2). */
export const slowCurve = sequence(
  integer(1n),
  sequence(oid('2a8648ce3d0101'), integer(PRIME)),
  sequence(der(0x04, field(1n)), der(0x04, field(7n))),
  der(0x04, POINT),
  integer(PRIME - 2n),
  integer(1n),
);
/** A SubjectPublicKeyInfo on `slowCurve`. */
export const slowPublicKey = sequence(sequence(EC, slowCurve), bitString(POINT));

/** Returns a certificate in DER for this key, with an invalid signature. */
export function certificateOf(spki: Buffer, commonName = 'hostile'): Buffer {
  const name = sequence(der(0x31, sequence(oid('550403'), der(0x0c, Buffer.from(commonName)))));
  const algorithm = sequence(oid('2a8648ce3d040303'));
  const validity = sequence(...['200101000000Z', '400101000000Z'].map((at) => der(0x17, Buffer.from(at))));
  const signed = sequence(der(0xa0, integer(2n)), integer(1n), algorithm, name, validity, name, spki);
  return sequence(signed, algorithm, bitString(sequence(integer(1n), integer(1n))));
}

export const pemOfCertificate = (certificate: Buffer): string =>
  `-----BEGIN CERTIFICATE-----\n${certificate.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`;

/** Runs `work`, and returns how often it has passed a key or a certificate to OpenSSL's parsers. */
export async function countParses(work: () => unknown): Promise<number> {
  const spies = [
    mock.method(crypto, 'createPrivateKey'),
    mock.method(crypto, 'createPublicKey'),
    mock.method(crypto, 'X509Certificate'),
  ];
  syncBuiltinESMExports();
  try {
    await work();
    return spies.reduce((sum, spy) => sum + spy.mock.callCount(), 0);
  } finally {
    for (const spy of spies) spy.mock.restore();
    syncBuiltinESMExports();
  }
}
