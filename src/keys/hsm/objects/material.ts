/**
 * Converts between key material and the attributes that describe it (PKCS #11 v3.1, sections 6.1, 6.3, 6.8
 * and 6.10).
 */
import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from 'node:crypto';
import { parsePrivateKey } from '../../algorithms/pkcs8.ts';
import { isValidPrivateKey, isValidRsaPublicKey } from '../../algorithms/private-key.ts';
import { CKK } from '../../pkcs11/constants.ts';
import type { AttributeName, AttributeValues } from '../protocol/attributes.ts';
import { HsmError } from '../protocol/errors.ts';
import { type Curve, curves, keySizes } from '../protocol/mechanisms.ts';
import { type Attributes, attributesOf, required } from './attributes.ts';

/** The members of a JSON Web Key (RFC 7518, section 6.3). */
const rsaPublic = { MODULUS: 'n', PUBLIC_EXPONENT: 'e' } as const;
const rsaSecret = {
  PRIVATE_EXPONENT: 'd',
  PRIME_1: 'p',
  PRIME_2: 'q',
  EXPONENT_1: 'dp',
  EXPONENT_2: 'dq',
  COEFFICIENT: 'qi',
} as const;
const rsaPrivate = { ...rsaPublic, ...rsaSecret };
type RsaMembers = Partial<typeof rsaPrivate>;

const AES_SIZES = [16, 24, 32];
const OCTET_STRING = 0x04;
const LONG_LENGTH = 0x81;
/** PKCS #11 also allows the name "edwards25519" as a PrintableString. */
const EDWARDS_NAME = '130c656477617264733235353139';

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
export const integerOf = (bytes: Uint8Array): bigint => BigInt(`0x0${hex(bytes)}`);
export const publicKeyOf = (key: KeyObject): KeyObject =>
  key.type === 'private' ? createPublicKey(key) : key;
export const curveOf = (key: KeyObject): Curve =>
  (key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType) as Curve;
const invalid = (what: string): HsmError => new HsmError('attribute-value', `this is not a valid ${what}`);

/** Returns the CKK number of a public or private key. */
const keyTypeOf = ({ asymmetricKeyType: type }: KeyObject): number =>
  type === 'rsa' ? CKK.RSA : type === 'ec' ? CKK.EC : CKK.EC_EDWARDS;

/** Returns the attributes that a public or private key shows to all its users. */
export function publicValues(key: KeyObject): AttributeValues {
  const publicKey = publicKeyOf(key);
  const common = {
    KEY_TYPE: keyTypeOf(key),
    PUBLIC_KEY_INFO: publicKey.export({ type: 'spki', format: 'der' }),
  };
  if (key.asymmetricKeyType === 'rsa')
    return {
      ...common,
      ...rsaValues(publicKey, rsaPublic),
      MODULUS_BITS: key.asymmetricKeyDetails?.modulusLength,
    };
  const point = publicKey.export({ format: 'raw-public' });
  const header =
    point.length < 128 ? [OCTET_STRING, point.length] : [OCTET_STRING, LONG_LENGTH, point.length];
  return {
    ...common,
    EC_PARAMS: Buffer.from(curves[curveOf(key)].parameters, 'hex'),
    EC_POINT: Buffer.concat([Buffer.from(header), point]),
  };
}

/** Returns the names of the attributes that would reveal a key. */
export function secretNames({
  type,
  asymmetricKeyType,
}: {
  type: string;
  asymmetricKeyType?: string;
}): readonly AttributeName[] {
  if (type === 'public' || type === 'none') return [];
  return asymmetricKeyType === 'rsa' ? (Object.keys(rsaSecret) as AttributeName[]) : ['VALUE'];
}

/**
 * Returns the attributes that reveal a key, with their values in plaintext. The caller MUST have checked that
 * the key may be read.
 */
export function unsafeSecretValues(key: KeyObject): Attributes {
  if (key.asymmetricKeyType === 'rsa') return attributesOf(rsaValues(key, rsaSecret));
  return attributesOf({
    VALUE: key.type === 'secret' ? key.export() : key.export({ format: 'raw-private' }),
  });
}

function rsaValues(key: KeyObject, members: RsaMembers): AttributeValues {
  const jwk = key.export({ format: 'jwk' });
  return Object.fromEntries(
    Object.entries(members).map(([name, member]) => [name, Buffer.from(jwk[member] ?? '', 'base64url')]),
  );
}

/** Whether a secret key of this type can have `size` bytes. */
export function isSecretSize(keyType: number, size: number): boolean {
  const [min, max] = keySizes[CKK.GENERIC_SECRET];
  return keyType === CKK.AES
    ? AES_SIZES.includes(size)
    : keyType === CKK.GENERIC_SECRET && size >= min && size <= max;
}

/** Imports a secret key. Throws `attribute-value` if its size is wrong for its type. */
export function importSecret(keyType: number, value: Uint8Array): KeyObject {
  if (!isSecretSize(keyType, value.length))
    throw new HsmError(
      'attribute-value',
      'a secret key is an AES key of 16, 24 or 32 bytes, or a generic one of 1 to 1,024',
    );
  return createSecretKey(value);
}

/**
 * Builds a public or private key from its attributes. Throws `template-incomplete`, `attribute-value`,
 * `curve`.
 */
export function importAsymmetric(type: 'public' | 'private', keyType: number, given: Attributes): KeyObject {
  if (keyType === CKK.RSA) return importRsa(type, given);
  if (keyType !== CKK.EC && keyType !== CKK.EC_EDWARDS) throw invalid('type of a key pair');
  const curve = parseCurve(keyType, required(given, 'EC_PARAMS'));
  if (type === 'private') return importScalar(curve, required(given, 'VALUE'));
  const key = importPoint(curve, required(given, 'EC_POINT'));
  if (key === undefined) throw invalid('point on the curve');
  return key;
}

/**
 * Parses an unwrapped private key, with the same checks as for a key imported in plaintext. Returns undefined
 * if it is invalid.
 */
export function importPkcs8(keyType: number, der: Buffer): KeyObject | undefined {
  const key = parsePrivateKey(der);
  if (key === undefined) return undefined;
  try {
    if (key.asymmetricKeyType === 'rsa')
      return keyType === CKK.RSA ? importRsa('private', attributesOf(rsaValues(key, rsaPrivate))) : undefined;
    const curve = parseCurve(keyType, Buffer.from(curves[curveOf(key)].parameters, 'hex'));
    // The key is rebuilt from its scalar, so a wrong public key in the encoding has to be detected here.
    if (!isValidPrivateKey(key)) return undefined;
    const scalar = key.export({ format: 'raw-private' });
    const imported = importScalar(curve, scalar);
    scalar.fill(0);
    return imported;
  } catch {
    return undefined;
  }
}

/** Parses CKA_EC_PARAMS. Throws `curve` unless it names a supported curve of this key type. */
export function parseCurve(keyType: number, parameters: Uint8Array): Curve {
  const given = hex(parameters) === EDWARDS_NAME ? curves.ed25519.parameters : hex(parameters);
  const curve = (Object.keys(curves) as Curve[]).find((name) => curves[name].parameters === given);
  if (curve === undefined || keyType !== (curve === 'ed25519' ? CKK.EC_EDWARDS : CKK.EC))
    throw new HsmError('curve', 'the curves are P-256, P-384, P-521, secp256k1 and Ed25519');
  return curve;
}

const curveOptions = (curve: Curve) =>
  curve === 'ed25519'
    ? ({ asymmetricKeyType: 'ed25519' } as const)
    : ({ asymmetricKeyType: 'ec', namedCurve: curve } as const);

/** Parses a point, alone or in a DER OCTET STRING. Returns undefined unless it is on the curve and finite. */
export function importPoint(curve: Curve, encoded: Uint8Array): KeyObject | undefined {
  const { size } = curves[curve];
  // These lengths exclude the point at infinity, which OpenSSL would import.
  const sizes = curve === 'ed25519' ? [size] : [size + 1, 2 * size + 1];
  const start = encoded[1] === LONG_LENGTH ? 3 : 2;
  const isWrapped =
    !sizes.includes(encoded.length) &&
    encoded[0] === OCTET_STRING &&
    encoded[start - 1] === encoded.length - start;
  const point = Buffer.from(encoded.subarray(isWrapped ? start : 0));
  if (!sizes.includes(point.length)) return undefined;
  try {
    const key = createPublicKey({ key: point, format: 'raw-public', ...curveOptions(curve) });
    // A key from a compressed point would be exported in compressed form.
    return createPublicKey({ key: key.export({ format: 'jwk' }), format: 'jwk' });
  } catch {
    return undefined;
  }
}

function importScalar(curve: Curve, value: Uint8Array): KeyObject {
  const { size } = curves[curve];
  const isSeed = curve === 'ed25519';
  const digits = isSeed ? value : withoutLeadingZeros(value);
  if (digits.length > size || (isSeed && digits.length < size)) throw invalid('private key');
  const scalar = Buffer.alloc(size);
  scalar.set(digits, size - digits.length);
  try {
    return importPrivate('private key', { key: scalar, format: 'raw-private', ...curveOptions(curve) });
  } finally {
    scalar.fill(0);
  }
}

/** Throws `attribute-value` unless the input is a valid private key. */
function importPrivate(what: string, input: Parameters<typeof createPrivateKey>[0]): KeyObject {
  try {
    const key = createPrivateKey(input);
    if (isValidPrivateKey(key)) return key;
  } catch {
    // OpenSSL refuses some inconsistent keys itself.
  }
  throw invalid(what);
}

const withoutLeadingZeros = (value: Uint8Array): Uint8Array =>
  value.subarray(
    Math.max(
      0,
      value.findIndex((byte) => byte !== 0),
    ),
  );

function importRsa(type: 'public' | 'private', given: Attributes): KeyObject {
  const integer = (name: string): bigint => integerOf(required(given, name as AttributeName));
  const members = Object.entries(type === 'public' ? rsaPublic : rsaPrivate);
  const modulus = integer('MODULUS');
  // Larger components would make the import slow.
  const isBounded = members.every(([name]) => integer(name) <= modulus);
  if (!isBounded || !isRsaPublicKey(modulus, integer('PUBLIC_EXPONENT')))
    throw invalid('RSA key of 2,048 to 4,096 bits');
  const encoded = members.map(([name, member]) => [
    member,
    Buffer.from(withoutLeadingZeros(required(given, name as AttributeName))).toString('base64url'),
  ]);
  const jwk = { key: { kty: 'RSA', ...Object.fromEntries(encoded) }, format: 'jwk' } as const;
  return type === 'public' ? createPublicKey(jwk) : importPrivate('RSA private key', jwk);
}

function isRsaPublicKey(modulus: bigint, exponent: bigint): boolean {
  const [min, max] = keySizes[CKK.RSA];
  const bits = modulus.toString(2).length;
  return bits >= min && bits <= max && bits % 8 === 0 && isValidRsaPublicKey(modulus, exponent);
}

/** The attributes from which the functions above build a key. They are not stored as separate attributes. */
export const componentNames = [
  ...Object.keys(rsaPrivate),
  'VALUE',
  'EC_PARAMS',
  'EC_POINT',
] as readonly AttributeName[];
