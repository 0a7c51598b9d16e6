/**
 * The single table of AWS KMS key specs (KMS developer guide, "Key spec reference"; KMS API reference,
 * "CreateKey"). To add support for a spec, mark it `supported`: the compiler then reports the code that its
 * family still lacks.
 */
import type { KeySpec, KeyUsageType, OriginType } from './shapes/kms.ts';

type Curve = 'prime256v1' | 'secp384r1' | 'secp521r1' | 'secp256k1' | 'ed25519';

/** The properties of one key spec. */
export interface KeySpecProperties {
  /** Keys of one family are generated, used and imported by the same code. */
  readonly family: string;
  /**
   * The size in bits of the secret, modulus or curve. For ML-DSA and ML-KEM, the number of the parameter set.
   */
  readonly size: number;
  /** OpenSSL's name of the elliptic curve. */
  readonly curve?: Curve;
  /** The algorithms for each usage that a key of this spec can have, in the order of KeyMetadata. */
  readonly algorithms: Readonly<Partial<Record<KeyUsageType, readonly string[]>>>;
  readonly origins: readonly OriginType[];
  /** Whether a key can be rotated. Only such keys report their key material ids. */
  readonly rotates: boolean;
  readonly multiRegion: boolean;
  /** Whether Lockholm can create keys of this spec. */
  readonly supported: boolean;
}

const IMPORTABLE = ['AWS_KMS', 'EXTERNAL'] as const;
const RSA_SIGNATURES = [
  'RSASSA_PKCS1_V1_5_SHA_256',
  'RSASSA_PKCS1_V1_5_SHA_384',
  'RSASSA_PKCS1_V1_5_SHA_512',
  'RSASSA_PSS_SHA_256',
  'RSASSA_PSS_SHA_384',
  'RSASSA_PSS_SHA_512',
] as const;

/** The defaults for a spec whose keys cannot be rotated, and thus have a single key material. */
const single = { rotates: false, multiRegion: true, supported: false } as const;
const hmac = { ...single, family: 'hmac', origins: IMPORTABLE, supported: true } as const;
const rsa = {
  ...single,
  supported: true,
  family: 'rsa',
  origins: IMPORTABLE,
  algorithms: { ENCRYPT_DECRYPT: ['RSAES_OAEP_SHA_1', 'RSAES_OAEP_SHA_256'], SIGN_VERIFY: RSA_SIGNATURES },
} as const;
const ecc = { ...single, family: 'ecc', origins: IMPORTABLE, supported: true } as const;
const mlDsa = {
  ...single,
  supported: true,
  family: 'ml-dsa',
  origins: ['AWS_KMS'],
  algorithms: { SIGN_VERIFY: ['ML_DSA_SHAKE_256'] },
} as const;
const mlKem = {
  ...single,
  supported: true,
  family: 'ml-kem',
  origins: ['AWS_KMS'],
  algorithms: { ENCAPSULATE_DECAPSULATE: ['ML_KEM'] },
} as const;

export const keySpecs = {
  SYMMETRIC_DEFAULT: {
    family: 'symmetric',
    size: 256,
    algorithms: { ENCRYPT_DECRYPT: ['SYMMETRIC_DEFAULT'] },
    origins: ['AWS_KMS', 'EXTERNAL', 'AWS_CLOUDHSM', 'EXTERNAL_KEY_STORE'],
    rotates: true,
    multiRegion: true,
    supported: true,
  },
  RSA_2048: { ...rsa, size: 2048 },
  RSA_3072: { ...rsa, size: 3072 },
  RSA_4096: { ...rsa, size: 4096 },
  ECC_NIST_P256: {
    ...ecc,
    size: 256,
    curve: 'prime256v1',
    algorithms: { SIGN_VERIFY: ['ECDSA_SHA_256'], KEY_AGREEMENT: ['ECDH'] },
  },
  ECC_NIST_P384: {
    ...ecc,
    size: 384,
    curve: 'secp384r1',
    algorithms: { SIGN_VERIFY: ['ECDSA_SHA_384'], KEY_AGREEMENT: ['ECDH'] },
  },
  ECC_NIST_P521: {
    ...ecc,
    size: 521,
    curve: 'secp521r1',
    algorithms: { SIGN_VERIFY: ['ECDSA_SHA_512'], KEY_AGREEMENT: ['ECDH'] },
  },
  ECC_SECG_P256K1: {
    ...ecc,
    size: 256,
    curve: 'secp256k1',
    algorithms: { SIGN_VERIFY: ['ECDSA_SHA_256'] },
  },
  ECC_NIST_EDWARDS25519: {
    ...ecc,
    size: 255,
    curve: 'ed25519',
    algorithms: { SIGN_VERIFY: ['ED25519_SHA_512', 'ED25519_PH_SHA_512'] },
  },
  ML_DSA_44: { ...mlDsa, size: 44 },
  ML_DSA_65: { ...mlDsa, size: 65 },
  ML_DSA_87: { ...mlDsa, size: 87 },
  HMAC_224: { ...hmac, size: 224, algorithms: { GENERATE_VERIFY_MAC: ['HMAC_SHA_224'] } },
  HMAC_256: { ...hmac, size: 256, algorithms: { GENERATE_VERIFY_MAC: ['HMAC_SHA_256'] } },
  HMAC_384: { ...hmac, size: 384, algorithms: { GENERATE_VERIFY_MAC: ['HMAC_SHA_384'] } },
  HMAC_512: { ...hmac, size: 512, algorithms: { GENERATE_VERIFY_MAC: ['HMAC_SHA_512'] } },
  ML_KEM_512: { ...mlKem, size: 512 },
  ML_KEM_768: { ...mlKem, size: 768 },
  ML_KEM_1024: { ...mlKem, size: 1024 },
  SM2: {
    ...single,
    family: 'sm2',
    size: 256,
    algorithms: { ENCRYPT_DECRYPT: ['SM2PKE'], SIGN_VERIFY: ['SM2DSA'], KEY_AGREEMENT: ['ECDH'] },
    origins: IMPORTABLE,
  },
} as const satisfies Readonly<Record<KeySpec, KeySpecProperties>>;

type Rows = typeof keySpecs;
type SupportedSpec = { [S in KeySpec]: Rows[S]['supported'] extends true ? S : never }[KeySpec];
export type SupportedFamily = Rows[SupportedSpec]['family'];

/** The valid combinations of key spec and usage in a family. */
export type KindOf<F extends SupportedFamily> = {
  [S in SupportedSpec]: Rows[S]['family'] extends F
    ? {
        [U in keyof Rows[S]['algorithms']]: { readonly keySpec: S; readonly usage: U };
      }[keyof Rows[S]['algorithms']]
    : never;
}[SupportedSpec];

/** The families that have keys of this usage. */
export type FamilyWith<U extends KeyUsageType> = {
  [S in SupportedSpec]: U extends keyof Rows[S]['algorithms'] ? Rows[S]['family'] : never;
}[SupportedSpec];

/** The union of all supported combinations of key spec and usage. */
export type KeyKind = { [F in SupportedFamily]: KindOf<F> }[SupportedFamily];

/** Returns whether the spec is asymmetric. Symmetric and HMAC keys have no public key. */
export const isKeyPair = (spec: KeySpec): boolean => !['symmetric', 'hmac'].includes(keySpecs[spec].family);

/** Returns the properties of a key spec, or undefined if the spec is unknown or unsupported. */
export function supportedSpec(
  spec: string,
): (KeySpecProperties & { readonly family: SupportedFamily }) | undefined {
  const row = Object.hasOwn(keySpecs, spec) ? keySpecs[spec as KeySpec] : undefined;
  return row?.supported === true ? row : undefined;
}

/** Narrows a spec and usage to a `KeyKind`. Returns undefined if the combination is not supported. */
export function keyKind(spec: string, usage: string): KeyKind | undefined {
  const row = supportedSpec(spec);
  return row !== undefined && Object.hasOwn(row.algorithms, usage)
    ? ({ keySpec: spec, usage } as KeyKind)
    : undefined;
}

/** How often one key can be rotated on demand. */
export const MAX_ON_DEMAND_ROTATIONS = 25;
