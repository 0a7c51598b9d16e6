/** AES-256 keys that never leave a token, and AES-GCM with them. */
import { GCM_NONCE_SIZE, GCM_TAG_SIZE } from '../core/gcm.ts';
import { CKA, CKK_AES, CKM, CKO_SECRET_KEY, type Result } from './constants.ts';
import { Pkcs11Error } from './errors.ts';
import { type Module, wordAt, words } from './module.ts';

/** The handle of a key. It is valid only in the process that found or generated the key. */
export type KeyHandle = bigint;
type Attributes = { readonly [N in keyof typeof CKA]?: boolean | number | Buffer };

const aesKey = { CLASS: CKO_SECRET_KEY, KEY_TYPE: CKK_AES, TOKEN: true } as const;
const AES_KEY_SIZE = 32;
const ID_SIZE = 16;
const IV_VALUES = 1n << BigInt(8 * GCM_NONCE_SIZE);
const PROBE = Buffer.from('lockholm/probe');
const notAuthentic: readonly (Result | undefined)[] = [
  'CKR_ENCRYPTED_DATA_INVALID',
  'CKR_ENCRYPTED_DATA_LEN_RANGE',
  'CKR_AEAD_DECRYPT_FAILED',
];

/** A session that is logged in. All methods throw Pkcs11Error. */
export class TokenSession {
  readonly #module: Module;
  readonly #session: bigint;
  readonly #generatesIv: boolean;
  #lastIv: bigint | undefined;

  constructor(module: Module, session: bigint, generatesIv: boolean) {
    this.#module = module;
    this.#session = session;
    this.#generatesIv = generatesIv;
  }

  /** Finds the AES key with this label. Throws `key` if there are several, or if the key was ever extractable. */
  findKey(label: string): KeyHandle | undefined {
    const { C_FindObjectsInit, C_FindObjects, C_FindObjectsFinal } = this.#module;
    const [found, count] = [words(0, 0), words(0)];
    C_FindObjectsInit(this.#session, ...template({ ...aesKey, LABEL: Buffer.from(label) }));
    C_FindObjects(this.#session, found, 2n, count);
    C_FindObjectsFinal(this.#session);
    if (wordAt(count) === 0n) return undefined;
    if (wordAt(count) > 1n) throw new Pkcs11Error('key', `several keys have the label ${label}`);
    if (!this.#staysInside(wordAt(found)))
      throw new Pkcs11Error('key', `the key ${label} is or was extractable, or is not sensitive`);
    return wordAt(found);
  }

  /** Generates and stores an AES-256 key that can only encrypt and decrypt. Throws `key` if it could leave the token. */
  generateKey(label: string): KeyHandle {
    const uses = { ENCRYPT: true, DECRYPT: true, WRAP: false, UNWRAP: false, DERIVE: false };
    const protection = { PRIVATE: true, SENSITIVE: true, EXTRACTABLE: false };
    // NSS replaces a key that has the same id.
    const names = { LABEL: Buffer.from(label), ID: this.random(ID_SIZE) };
    const attributes = { ...aesKey, ...uses, ...protection, VALUE_LEN: AES_KEY_SIZE, ...names };
    const key = words(0);
    this.#module.C_GenerateKey(this.#session, words(CKM.AES_KEY_GEN, null, 0), ...template(attributes), key);
    if (this.#staysInside(wordAt(key))) return wordAt(key);
    this.destroyKey(wordAt(key));
    throw new Pkcs11Error('key', 'the token does not mark the keys that it generates as never extractable');
  }

  destroyKey(key: KeyHandle): void {
    this.#module.C_DestroyObject(this.#session, key);
  }

  /** Returns `size` bytes from the token's generator. */
  random(size: number): Buffer {
    const out = Buffer.alloc(size);
    this.#module.C_GenerateRandom(this.#session, out, BigInt(size));
    return out;
  }

  /** Returns IV (12 bytes) || ciphertext || tag (16 bytes). Neither input may be empty: SoftHSM 2.6 fails on that. */
  encrypt(key: KeyHandle, plaintext: Uint8Array, aad: Uint8Array): Buffer {
    if (plaintext.length === 0) throw new RangeError('the plaintext is empty');
    const out = Buffer.alloc(GCM_NONCE_SIZE + plaintext.length + GCM_TAG_SIZE);
    const [iv, sealed] = [out.subarray(0, GCM_NONCE_SIZE), out.subarray(GCM_NONCE_SIZE)];
    if (!this.#generatesIv) iv.write(this.#nextIv(), 'hex');
    const size = words(sealed.length);
    this.#run(gcm(iv, aad), (mechanism) => {
      this.#module.C_EncryptInit(this.#session, mechanism, key);
      this.#module.C_Encrypt(this.#session, plaintext, BigInt(plaintext.length), sealed, size);
    });
    if (wordAt(size) !== BigInt(sealed.length))
      throw new Pkcs11Error('failed', 'the token returned a ciphertext of the wrong length');
    if (this.#generatesIv && iv.every((byte) => byte === 0))
      throw new Pkcs11Error('failed', 'the token does not generate IVs, although its settings say so');
    return out;
  }

  /** Decrypts the result of `encrypt`. Returns undefined if it does not authenticate. The caller erases the result. */
  decrypt(key: KeyHandle, sealed: Uint8Array, aad: Uint8Array): Buffer | undefined {
    if (sealed.length <= GCM_NONCE_SIZE + GCM_TAG_SIZE) return undefined;
    try {
      return this.#decrypt(key, sealed, aad);
    } catch (error) {
      if (!(error instanceof Pkcs11Error)) throw error;
      // SoftHSM 2.6 reports a wrong tag as a general error. If the key still works, the ciphertext was at fault.
      if (!notAuthentic.includes(error.result)) this.probe(key);
      return undefined;
    }
  }

  /** Encrypts and decrypts a fixed text. Throws unless it comes back. */
  probe(key: KeyHandle): void {
    if (!this.#decrypt(key, this.encrypt(key, PROBE, PROBE), PROBE).equals(PROBE))
      throw new Pkcs11Error('failed', 'the token does not decrypt what it encrypted');
  }

  #decrypt(key: KeyHandle, message: Uint8Array, aad: Uint8Array): Buffer {
    const [iv, sealed] = [message.subarray(0, GCM_NONCE_SIZE), message.subarray(GCM_NONCE_SIZE)];
    // Some modules need space for the tag too.
    const out = Buffer.alloc(sealed.length);
    const size = words(out.length);
    this.#run(gcm(iv, aad), (mechanism) => {
      this.#module.C_DecryptInit(this.#session, mechanism, key);
      this.#module.C_Decrypt(this.#session, sealed, BigInt(sealed.length), out, size);
    });
    return out.subarray(0, Number(wordAt(size)));
  }

  /** A module may use the mechanism's buffers until the operation ends, so they must not be collected before. */
  #run(mechanism: Buffer, operation: (mechanism: Buffer) => void): void {
    operation(mechanism);
    mechanism.fill(0);
  }

  /**
   * IVs count up from a random start (SP 800-38D, section 8.2.2). Two sessions collide only if their ranges overlap,
   * which is far less likely than a collision among as many independent random IVs.
   */
  #nextIv(): string {
    this.#lastIv ??= BigInt(`0x${this.random(GCM_NONCE_SIZE).toString('hex')}`);
    this.#lastIv = (this.#lastIv + 1n) % IV_VALUES;
    return this.#lastIv.toString(16).padStart(2 * GCM_NONCE_SIZE, '0');
  }

  #staysInside(key: KeyHandle): boolean {
    const [sensitive, extractable, never] = [Buffer.alloc(1), Buffer.alloc(1, 1), Buffer.alloc(1)];
    const wanted = { SENSITIVE: sensitive, EXTRACTABLE: extractable, NEVER_EXTRACTABLE: never };
    this.#module.C_GetAttributeValue(this.#session, key, ...template(wanted));
    return sensitive[0] !== 0 && extractable[0] === 0 && never[0] !== 0;
  }
}

/** Returns an array of CK_ATTRIBUTE, and its length. */
function template(attributes: Attributes): readonly [Buffer, bigint] {
  const members = Object.entries(attributes).flatMap(([name, value]) => {
    const bytes =
      typeof value === 'boolean'
        ? Buffer.alloc(1, Number(value))
        : typeof value === 'number'
          ? words(value)
          : value;
    return [CKA[name as keyof typeof CKA], bytes, bytes.length];
  });
  return [words(...members), BigInt(members.length / 3)];
}

/** Returns a CK_MECHANISM with CK_GCM_PARAMS in the layout of the v2.40 header files, which has `ulIvBits`. */
function gcm(iv: Uint8Array, aad: Uint8Array): Buffer {
  if (aad.length === 0) throw new RangeError('the associated data is empty');
  const parameters = words(iv, iv.length, 8 * iv.length, aad, aad.length, 8 * GCM_TAG_SIZE);
  return words(CKM.AES_GCM, parameters, parameters.length);
}
