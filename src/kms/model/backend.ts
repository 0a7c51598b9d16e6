/**
 * The interfaces through which KMS operations use key material, wherever it is stored.
 *
 * A key's origin selects its backend:
 * - AWS_KMS and EXTERNAL: the engine, a separate process that performs the cryptography. The database stores
 *   the material as a token, an encrypted blob that only the engine can decrypt.
 * - AWS_CLOUDHSM: an HSM cluster.
 * - EXTERNAL_KEY_STORE: the engine together with an external key store (XKS) proxy.
 *
 * start.ts connects the backends. Ciphertexts are whole blobs, including the unencrypted header. The engine
 * backend rejects with EngineError; key store backends can also reject with ServiceError.
 */
import type { Call, KeyUse } from '@lockholm/base/aws/call';
import type { FamilyWith, KindOf } from '@lockholm/base/aws/key-specs';
import type { AccountRegion, KeyId } from '@lockholm/base/ids';
import type { ReplyOf, RequestOf } from '@lockholm/keys/engine/protocol/messages';
import type { CredentialRow, KeyStoreRecord } from './cloudhsm-key-store.ts';
import type { KeyRecord } from './key.ts';

interface MaterialIds {
  readonly keyArn: string;
  readonly materialId: string;
}
/** Material that is stored as a token, which only the engine can decrypt. */
export interface TokenMaterial extends MaterialIds {
  readonly backend: 'engine';
  /** The attributes of the key (such as account, id and usage) that the token is tied to, encoded. */
  readonly binding: Uint8Array;
  readonly token: Uint8Array;
}
/** Material that never leaves its HSMs. */
export interface HsmMaterial extends MaterialIds {
  readonly backend: 'hsm';
  /** The custom key store. */
  readonly store: AccountRegion & { readonly id: string };
  /** The key's handle in the HSMs. */
  readonly handle: string;
  /** The header that begins its ciphertexts, and identifies the key and the material. */
  readonly name: Uint8Array;
}
/** Material for two layers of encryption: first by the engine, and then by an external key. */
export interface ExternalMaterial extends MaterialIds {
  readonly backend: 'external';
  /**
   * The engine's material. Only the external backend may use it, because a ciphertext under this material
   * alone could be decrypted without the external key.
   */
  readonly inner: TokenMaterial;
  readonly store: AccountRegion & { readonly id: string };
  readonly xksKeyId: string;
  /** The header that begins its ciphertexts, and identifies the key and the material. */
  readonly name: Uint8Array;
}
/** The material of one key, ready for use. */
export type MaterialHandle = TokenMaterial | HsmMaterial | ExternalMaterial;
/**
 * The name of a backend. Dispatch through a `Record` over these names, so that a new backend is a type error
 * wherever it is not handled.
 */
export type BackendName = MaterialHandle['backend'];

export interface NewMaterial {
  readonly materialId: string;
  readonly token: Uint8Array;
  /**
   * An HMAC of the material under a per-account key. It identifies equal material, and reveals nothing else.
   */
  readonly fingerprint: string;
}

interface Used {
  /** The record of this use of the key, for the audit log. */
  readonly use: KeyUse;
}

/** The names of the engine requests that use one key. */
export type UseName = keyof FamilyOf;

/**
 * The key families that support each use. If a new family shares a usage, the operations fail to compile
 * until they distinguish the two.
 */
interface FamilyOf {
  readonly encrypt: 'symmetric';
  readonly decrypt: 'symmetric';
  readonly generateDataKey: 'symmetric';
  readonly generateMac: 'hmac';
  readonly verifyMac: 'hmac';
  readonly sign: FamilyWith<'SIGN_VERIFY'>;
  readonly verify: FamilyWith<'SIGN_VERIFY'>;
  readonly rsaEncrypt: 'rsa';
  readonly rsaDecrypt: 'rsa';
  readonly deriveSharedSecret: 'ecc';
  readonly encapsulate: 'ml-kem';
  readonly decapsulate: 'ml-kem';
  readonly generateDataKeyPair: 'symmetric';
}
export type KeyWith<N extends UseName> = KeyRecord & KindOf<FamilyOf[N]>;

/**
 * A request to use a key. `use` names the engine message that defines the other members
 * (keys/engine/protocol/messages.ts).
 */
export type UseRequest<N extends UseName = UseName> = {
  [M in N]: { readonly use: M } & Omit<RequestOf<M>, 'binding' | 'token'>;
}[N];
export interface UseReply<N extends UseName> extends Used {
  readonly reply: ReplyOf<N>;
}

/** A request to decrypt with SYMMETRIC_DEFAULT or RSAES-OAEP. */
export type DecryptionRequest = UseRequest<'decrypt' | 'rsaDecrypt'>;
type Unsealed<Request> = Request extends unknown ? Omit<Request, 'plaintext'> : never;
/** A request to encrypt, without the plaintext. */
export type EncryptionRequest = Unsealed<UseRequest<'encrypt' | 'rsaEncrypt'>>;

export interface MaterialGenerator {
  /**
   * Generates key material. Under `--dev`, `chosen` replaces the random material. Rejects with
   * `incorrect-material` if `chosen` does not fit the key spec.
   */
  create(
    key: Pick<KeyRecord, 'id' | 'account' | 'region' | 'multiRegion' | 'keySpec' | 'usage' | 'origin'>,
    chosen?: Uint8Array,
  ): Promise<NewMaterial>;
  /**
   * Returns new tokens for the same materials, in the same order, for a replica of their multi-Region key.
   */
  copy(materials: readonly TokenMaterial[]): Promise<readonly Uint8Array[]>;
  /** Returns the public key of a key pair: SubjectPublicKeyInfo, DER. */
  publicKey(material: MaterialHandle): Promise<Uint8Array>;
}

/**
 * The KMS call for which a key is used. Keys in external key stores need it, because it is reported to the
 * XKS proxy.
 */
export type UseCause = Pick<Call, 'requestId' | 'operation' | 'caller' | 'region' | 'record'>;

export interface KeyBackend<Handle = MaterialHandle> {
  /**
   * Performs one cryptographic operation. An encryption context in `request` must be in canonical encoding.
   */
  use<N extends UseName>(material: Handle, request: UseRequest<N>, call?: UseCause): Promise<UseReply<N>>;
  /**
   * Decrypts under one key and encrypts under another. If one engine or one HSM cluster has both keys, the
   * plaintext never leaves it.
   */
  reEncrypt(
    source: Handle,
    decryption: DecryptionRequest,
    destination: Handle,
    encryption: EncryptionRequest,
    call: UseCause,
  ): Promise<{ readonly ciphertext: Uint8Array; readonly uses: readonly [KeyUse, KeyUse] }>;
  /**
   * Removes the material from the engines' memory or from the HSMs; the caller erases the database rows. Only
   * HSMs return a receipt. If they cannot be reached, the result is undefined and they may still hold the
   * material.
   */
  destroy(material: Handle): Promise<ErasureReceipt | undefined>;
}

/** The statement that an HSM signed when it erased a key. */
export interface ErasureReceipt {
  /** Base64 (keys/hsm/protocol/receipts.ts, DeletionStatement). */
  readonly receipt: string;
  /** True if no member of the cluster holds the key any more. */
  readonly everywhere: boolean;
}

export interface NewHsmMaterial {
  readonly materialId: string;
  readonly handle: string;
  /** The identifier that all copies of this key in HSMs share. */
  readonly lineage: string;
}

/** A custom key store on a cluster of HSMs. Rejects with ServiceError. */
export interface StoreBackend extends KeyBackend<HsmMaterial> {
  /**
   * Generates a key that never leaves the HSMs. If an HSM's reply is lost, the retry generates another key.
   * The retry first deletes the earlier key, unless the caller chose the key id.
   */
  create(
    store: KeyStoreRecord,
    keyId: KeyId,
    options?: { readonly isIdChosen: boolean },
  ): Promise<NewHsmMaterial>;
  /** Returns `length` random bytes, 1 to 1,024, from an HSM. */
  random(store: KeyStoreRecord, length: number): Promise<Uint8Array>;
  /** Encrypts the password with which the store will log in, and returns the value of its row. */
  sealPassword(store: AccountRegion & { readonly id: string }, password: string): Promise<CredentialRow>;
  /** Returns whether `password` equals the store's current password. */
  hasPassword(store: KeyStoreRecord, password: string): Promise<boolean>;
}

/** How key material is wrapped for import. */
export interface Wrapping {
  readonly keySpec: 'RSA_2048' | 'RSA_3072' | 'RSA_4096';
  readonly algorithm:
    | 'RSAES_OAEP_SHA_1'
    | 'RSAES_OAEP_SHA_256'
    | 'RSA_AES_KEY_WRAP_SHA_1'
    | 'RSA_AES_KEY_WRAP_SHA_256';
}
export interface ImportKey extends Wrapping {
  /** SHA-256 of the public key (SPKI, DER), hexadecimal. */
  readonly publicKeyHash: string;
  readonly token: Uint8Array;
}

/** Imports material into KMS keys of origin EXTERNAL. Every method rejects with EngineError. */
export interface ImportBackend {
  createKey(key: KeyRecord, wrapping: Wrapping): Promise<ImportKey & { readonly publicKey: Uint8Array }>;
  /**
   * Unwraps imported material. If `existing` is set, the material's id MUST be in `known`; otherwise it MUST
   * NOT be. Rejects with `incorrect-material` if the material breaks that rule or does not fit the key spec,
   * and with `invalid-ciphertext` if it cannot be unwrapped.
   */
  importMaterial(
    key: KeyRecord,
    importKey: ImportKey,
    wrapped: Uint8Array,
    expected: { readonly known: readonly string[]; readonly existing: boolean },
  ): Promise<NewMaterial>;
  /** Returns the MAC of an import token's content. `name` identifies the KMS key and its import key. */
  authenticate(name: string, content: Uint8Array): Promise<Uint8Array>;
  isAuthentic(name: string, content: Uint8Array, mac: Uint8Array): Promise<boolean>;
}
