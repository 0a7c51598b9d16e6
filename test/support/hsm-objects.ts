/**
 * Short forms of the messages for PKCS #11 objects. Objects belong to the session unless a test sets TOKEN.
 */
import type { KeyObject } from 'node:crypto';
import type { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import {
  type AttributeName,
  type AttributeValues,
  encodeTemplate,
  templateOf,
  valueIn,
} from '../../src/keys/hsm/protocol/attributes.ts';
import { type Curve, curves, type Mechanism } from '../../src/keys/hsm/protocol/mechanisms.ts';
import { CKA, CKD_NULL, CKG, CKK, CKM, CKO } from '../../src/keys/pkcs11/constants.ts';

export const AES = { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.AES } as const;
export const GENERIC = { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.GENERIC_SECRET } as const;
export const READABLE = { EXTRACTABLE: true, SENSITIVE: false } as const;
export const WRAPS = { WRAP: true, UNWRAP: true } as const;
export const KW: Mechanism = { type: CKM.AES_KEY_WRAP };
export const KWP: Mechanism = { type: CKM.AES_KEY_WRAP_KWP };
export const SHA256 = { hash: CKM.SHA256, mgf: CKG.MGF1_SHA256 } as const;
export const OAEP: Mechanism = { type: CKM.RSA_PKCS_OAEP, ...SHA256 };
export const RSA_AES: Mechanism = { type: CKM.RSA_AES_KEY_WRAP, ...SHA256 };

/** Returns the value of an attribute such as CKA_UNWRAP_TEMPLATE. */
export const nested = (values: AttributeValues): Buffer => encodeTemplate(templateOf(values));

export const onCurve = (curve: Curve): AttributeValues => ({
  KEY_TYPE: curve === 'ed25519' ? CKK.EC_EDWARDS : CKK.EC,
  EC_PARAMS: Buffer.from(curves[curve].parameters, 'hex'),
});

/** Returns the attributes from which C_CreateObject builds this public or private key. */
export function componentsOf(key: KeyObject): AttributeValues {
  const isPublic = key.type === 'public';
  const CLASS = isPublic ? CKO.PUBLIC_KEY : CKO.PRIVATE_KEY;
  if (key.asymmetricKeyType !== 'rsa') {
    const curve = onCurve((key.asymmetricKeyDetails?.namedCurve ?? 'ed25519') as Curve);
    return {
      CLASS,
      ...curve,
      ...(isPublic
        ? { EC_POINT: key.export({ format: 'raw-public' }) }
        : { VALUE: key.export({ format: 'raw-private' }) }),
    };
  }
  const jwk = key.export({ format: 'jwk' });
  const { n, e, d, p, q, dp, dq, qi } = jwk;
  const members = {
    MODULUS: n,
    PUBLIC_EXPONENT: e,
    PRIVATE_EXPONENT: d,
    PRIME_1: p,
    PRIME_2: q,
    EXPONENT_1: dp,
    EXPONENT_2: dq,
    COEFFICIENT: qi,
  };
  const decoded = Object.entries(members).map(([name, value]) => [
    name,
    value && Buffer.from(value, 'base64url'),
  ]);
  return { CLASS, KEY_TYPE: CKK.RSA, ...Object.fromEntries(decoded) };
}

export class ObjectClient {
  readonly connection: HsmConnection;

  constructor(connection: HsmConnection) {
    this.connection = connection;
  }

  async create(values: AttributeValues): Promise<string> {
    return (await this.connection.call('createObject', { template: templateOf(values) })).handle;
  }

  async secret(values: AttributeValues = {}, mechanism: number = CKM.AES_KEY_GEN): Promise<string> {
    return (
      await this.connection.call('generateSecret', {
        mechanism,
        template: templateOf({ VALUE_LEN: 32, ...values }),
      })
    ).handle;
  }

  pair(kind: 'rsa' | Curve, ofPrivate: AttributeValues = {}, ofPublic: AttributeValues = {}) {
    const mechanism =
      kind === 'rsa'
        ? CKM.RSA_PKCS_KEY_PAIR_GEN
        : kind === 'ed25519'
          ? CKM.EC_EDWARDS_KEY_PAIR_GEN
          : CKM.EC_KEY_PAIR_GEN;
    const publicTemplate = templateOf({
      ...(kind === 'rsa' ? { MODULUS_BITS: 2048 } : onCurve(kind)),
      ...ofPublic,
    });
    return this.connection.call('generateKeyPair', {
      mechanism,
      publicTemplate,
      privateTemplate: templateOf(ofPrivate),
    });
  }

  async find(values: AttributeValues): Promise<readonly string[]> {
    return (await this.connection.call('findObjects', { template: templateOf(values) })).handles;
  }

  /** Resolves with undefined if the attribute is absent or sensitive. */
  async get(handle: string, name: AttributeName): Promise<Buffer | undefined> {
    const value = valueIn(
      (await this.connection.call('getAttributes', { handle, types: [CKA[name]] })).attributes,
      name,
    );
    return value && Buffer.from(value);
  }

  async flag(handle: string, name: AttributeName): Promise<boolean> {
    return (await this.get(handle, name))?.[0] === 1;
  }

  set(handle: string, values: AttributeValues) {
    return this.connection.call('setAttributes', { handle, template: templateOf(values) });
  }

  async copy(handle: string, values: AttributeValues = {}): Promise<string> {
    return (await this.connection.call('copyObject', { handle, template: templateOf(values) })).handle;
  }

  async sign(handle: string, mechanism: Mechanism, data: Uint8Array, isDigest = false): Promise<Buffer> {
    return Buffer.from((await this.connection.call('sign', { handle, mechanism, data, isDigest })).signature);
  }

  verify(handle: string, mechanism: Mechanism, data: Uint8Array, signature: Uint8Array, isDigest = false) {
    return this.connection.call('verify', { handle, mechanism, data, isDigest, signature });
  }

  async encrypt(handle: string, mechanism: Mechanism, plaintext: Uint8Array): Promise<Buffer> {
    return Buffer.from(
      (await this.connection.call('encryptData', { handle, mechanism, plaintext })).ciphertext,
    );
  }

  async decrypt(handle: string, mechanism: Mechanism, ciphertext: Uint8Array): Promise<Buffer> {
    return Buffer.from(
      (await this.connection.call('decryptData', { handle, mechanism, ciphertext })).plaintext,
    );
  }

  async derive(handle: string, publicData: Uint8Array, values: AttributeValues): Promise<string> {
    const mechanism = { type: CKM.ECDH1_DERIVE, kdf: CKD_NULL, publicData };
    return (await this.connection.call('deriveKey', { handle, mechanism, template: templateOf(values) }))
      .handle;
  }

  async wrap(handle: string, wrappingHandle: string, mechanism = KWP): Promise<Buffer> {
    return Buffer.from(
      (await this.connection.call('wrapObject', { handle, wrappingHandle, mechanism })).wrapped,
    );
  }

  async unwrap(
    wrapped: Uint8Array,
    wrappingHandle: string,
    values: AttributeValues,
    mechanism = KWP,
  ): Promise<string> {
    return (
      await this.connection.call('unwrapObject', {
        wrapped,
        wrappingHandle,
        mechanism,
        template: templateOf(values),
      })
    ).handle;
  }

  async receipts(handle: string): Promise<readonly Buffer[]> {
    return (await this.connection.call('listExports', { handle })).receipts.map((each) => Buffer.from(each));
  }
}
