/**
 * The PKCS #11 mechanisms (algorithms) that an HSM supports, with their parameters, hashes and curves (PKCS
 * #11 v3.1, section 6).
 */

import { bytes, type FieldType, optional, struct, u32 } from '@lockholm/base/wire/codec';
import { CKG, CKK, CKM } from '../../pkcs11/constants.ts';
import type { WrapMechanism } from './values.ts';

/**
 * A mechanism with its parameters. `type` is a CKM number. Fields that the mechanism does not use MUST be
 * absent.
 */
export const mechanism = struct({
  type: u32,
  /** CBC: 16 bytes. CTR: the counter block. GCM: 1 to 128 bytes, not all zero. */
  iv: optional(bytes),
  /** GCM. Default: none. */
  aad: optional(bytes),
  /** GCM: 96 to 128, in steps of 8. */
  tagBits: optional(u32),
  /** CTR: 1 to 128. */
  counterBits: optional(u32),
  /** PSS and OAEP: a CKM number of `hashes`. */
  hash: optional(u32),
  /** PSS and OAEP: a CKG number. For OAEP, it must name the same hash function as `hash`. */
  mgf: optional(u32),
  /** PSS: in bytes. */
  saltLength: optional(u32),
  /** OAEP. Default: none. */
  label: optional(bytes),
  /** ECDH: CKD_NULL. */
  kdf: optional(u32),
  /** ECDH: the point of the peer, alone or in a DER OCTET STRING. */
  publicData: optional(bytes),
});
export type Mechanism = FieldType<typeof mechanism>;

/** The hash functions, by their names in node:crypto. `size` is in bytes. */
export const hashes = {
  sha1: { type: CKM.SHA_1, mgf: CKG.MGF1_SHA1, size: 20 },
  sha224: { type: CKM.SHA224, mgf: CKG.MGF1_SHA224, size: 28 },
  sha256: { type: CKM.SHA256, mgf: CKG.MGF1_SHA256, size: 32 },
  sha384: { type: CKM.SHA384, mgf: CKG.MGF1_SHA384, size: 48 },
  sha512: { type: CKM.SHA512, mgf: CKG.MGF1_SHA512, size: 64 },
} as const;
export type Hash = keyof typeof hashes;

/**
 * Curves, by their names in node:crypto. `parameters`: CKA_EC_PARAMS in hex. `size`: the bytes of a scalar.
 */
export const curves = {
  prime256v1: { parameters: '06082a8648ce3d030107', size: 32 },
  secp384r1: { parameters: '06052b81040022', size: 48 },
  secp521r1: { parameters: '06052b81040023', size: 66 },
  secp256k1: { parameters: '06052b8104000a', size: 32 },
  ed25519: { parameters: '06032b6570', size: 32 },
} as const;
export type Curve = keyof typeof curves;

/**
 * The smallest and largest keys, in the units of CK_MECHANISM_INFO: bytes for secret keys, otherwise bits.
 */
export const keySizes = {
  [CKK.AES]: [16, 32],
  [CKK.GENERIC_SECRET]: [1, 1024],
  [CKK.RSA]: [2048, 4096],
  [CKK.EC]: [256, 521],
  [CKK.EC_EDWARDS]: [255, 255],
} as const;

const signs = ['SIGN', 'VERIFY'] as const;
const encrypts = ['ENCRYPT', 'DECRYPT'] as const;
const wraps = ['WRAP', 'UNWRAP'] as const;
const oaep = ['hash', 'mgf', 'label'] as const;

/**
 * The families of mechanisms. `functions` are the flags of CK_MECHANISM_INFO without `CKF_`, and `parameters`
 * are the fields of `mechanism` that apply.
 */
export const schemes = {
  'aes-generate': { keyType: CKK.AES, functions: ['GENERATE'], parameters: [] },
  'secret-generate': { keyType: CKK.GENERIC_SECRET, functions: ['GENERATE'], parameters: [] },
  'rsa-generate': { keyType: CKK.RSA, functions: ['GENERATE_KEY_PAIR'], parameters: [] },
  'ec-generate': { keyType: CKK.EC, functions: ['GENERATE_KEY_PAIR'], parameters: [] },
  'edwards-generate': { keyType: CKK.EC_EDWARDS, functions: ['GENERATE_KEY_PAIR'], parameters: [] },
  ecb: { keyType: CKK.AES, functions: encrypts, parameters: [] },
  cbc: { keyType: CKK.AES, functions: encrypts, parameters: ['iv'] },
  'cbc-pad': { keyType: CKK.AES, functions: encrypts, parameters: ['iv'] },
  ctr: { keyType: CKK.AES, functions: encrypts, parameters: ['iv', 'counterBits'] },
  gcm: { keyType: CKK.AES, functions: encrypts, parameters: ['iv', 'aad', 'tagBits'] },
  kw: { keyType: CKK.AES, functions: wraps, parameters: [] },
  kwp: { keyType: CKK.AES, functions: wraps, parameters: [] },
  hmac: { keyType: CKK.GENERIC_SECRET, functions: signs, parameters: [] },
  pkcs1: { keyType: CKK.RSA, functions: signs, parameters: [] },
  pss: { keyType: CKK.RSA, functions: signs, parameters: ['hash', 'mgf', 'saltLength'] },
  oaep: { keyType: CKK.RSA, functions: [...encrypts, ...wraps], parameters: oaep },
  'rsa-aes': { keyType: CKK.RSA, functions: wraps, parameters: oaep },
  ecdsa: { keyType: CKK.EC, functions: signs, parameters: [] },
  ecdh: { keyType: CKK.EC, functions: ['DERIVE'], parameters: ['kdf', 'publicData'] },
  eddsa: { keyType: CKK.EC_EDWARDS, functions: signs, parameters: [] },
} as const;
export type Scheme = keyof typeof schemes;

/** The properties of one mechanism. */
export interface MechanismProperties {
  readonly scheme: Scheme;
  /** The hash that the mechanism applies to its input, if any. */
  readonly hash?: Hash;
  /** Its functions, if they are not those of the scheme. */
  readonly functions?: readonly MechanismFunction[];
}
type MechanismFunction = (typeof schemes)[Scheme]['functions'][number];

export const mechanismFunctions = ({
  scheme,
  functions,
}: MechanismProperties): readonly MechanismFunction[] => functions ?? schemes[scheme].functions;

/** Returns the entries of a scheme for each hash. `types` has their CKM numbers, in the order of `hashes`. */
const withHashes = (scheme: Scheme, types: readonly number[]) =>
  (Object.keys(hashes) as Hash[]).map((hash, index) => [types[index] as number, { scheme, hash }] as const);

/** Every mechanism, by its CKM number. */
export const mechanisms: ReadonlyMap<number, MechanismProperties> = new Map<number, MechanismProperties>([
  [CKM.AES_KEY_GEN, { scheme: 'aes-generate' }],
  [CKM.GENERIC_SECRET_KEY_GEN, { scheme: 'secret-generate' }],
  [CKM.RSA_PKCS_KEY_PAIR_GEN, { scheme: 'rsa-generate' }],
  // Programs for CloudHSM use this mechanism. The key is generated in the same way as with
  // RSA_PKCS_KEY_PAIR_GEN, and reports that mechanism.
  [CKM.RSA_X9_31_KEY_PAIR_GEN, { scheme: 'rsa-generate' }],
  [CKM.EC_KEY_PAIR_GEN, { scheme: 'ec-generate' }],
  [CKM.EC_EDWARDS_KEY_PAIR_GEN, { scheme: 'edwards-generate' }],
  [CKM.AES_ECB, { scheme: 'ecb' }],
  [CKM.AES_CBC, { scheme: 'cbc' }],
  [CKM.AES_CBC_PAD, { scheme: 'cbc-pad' }],
  [CKM.AES_CTR, { scheme: 'ctr' }],
  [CKM.AES_GCM, { scheme: 'gcm' }],
  [CKM.AES_KEY_WRAP, { scheme: 'kw' }],
  [CKM.AES_KEY_WRAP_KWP, { scheme: 'kwp' }],
  [CKM.RSA_PKCS, { scheme: 'pkcs1', functions: [...signs, 'DECRYPT'] }],
  [CKM.RSA_PKCS_PSS, { scheme: 'pss' }],
  [CKM.RSA_PKCS_OAEP, { scheme: 'oaep' }],
  [CKM.RSA_AES_KEY_WRAP, { scheme: 'rsa-aes' }],
  [CKM.ECDSA, { scheme: 'ecdsa' }],
  [CKM.ECDH1_DERIVE, { scheme: 'ecdh' }],
  [CKM.EDDSA, { scheme: 'eddsa' }],
  ...withHashes('hmac', [CKM.SHA_1_HMAC, CKM.SHA224_HMAC, CKM.SHA256_HMAC, CKM.SHA384_HMAC, CKM.SHA512_HMAC]),
  ...withHashes('pkcs1', [
    CKM.SHA1_RSA_PKCS,
    CKM.SHA224_RSA_PKCS,
    CKM.SHA256_RSA_PKCS,
    CKM.SHA384_RSA_PKCS,
    CKM.SHA512_RSA_PKCS,
  ]),
  ...withHashes('pss', [
    CKM.SHA1_RSA_PKCS_PSS,
    CKM.SHA224_RSA_PKCS_PSS,
    CKM.SHA256_RSA_PKCS_PSS,
    CKM.SHA384_RSA_PKCS_PSS,
    CKM.SHA512_RSA_PKCS_PSS,
  ]),
  ...withHashes('ecdsa', [
    CKM.ECDSA_SHA1,
    CKM.ECDSA_SHA224,
    CKM.ECDSA_SHA256,
    CKM.ECDSA_SHA384,
    CKM.ECDSA_SHA512,
  ]),
]);

const withSha256 = { hash: CKM.SHA256, mgf: CKG.MGF1_SHA256 } as const;

/** The mechanisms that `wrapKey` and `unwrapKey` name by an index. */
export const wrapMechanismsByName: Readonly<Record<WrapMechanism, Mechanism>> = {
  RSAES_OAEP_SHA_256: { type: CKM.RSA_PKCS_OAEP, ...withSha256 },
  RSA_AES_KEY_WRAP_SHA_256: { type: CKM.RSA_AES_KEY_WRAP, ...withSha256 },
  AES_KW: { type: CKM.AES_KEY_WRAP },
  AES_KWP: { type: CKM.AES_KEY_WRAP_KWP },
};
