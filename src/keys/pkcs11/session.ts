/** AES-256 keys that never leave a token, and AES-GCM with them. */
import { GCM_NONCE_SIZE, GCM_TAG_SIZE } from '../../base/crypto/gcm.ts';
import { CKA, CKK, CKM, CKO, type Result } from './constants.ts';
import { Pkcs11Error } from './errors.ts';
import { type Module, WORD, wordAt, words } from './module.ts';

/** The handle of a key. It is valid only in the process that found or generated the key. */
export type KeyHandle = bigint;
type Attributes = { readonly [N in keyof typeof CKA]?: boolean | number | Buffer };

const aesKey = { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.AES, TOKEN: true } as const;
const AES_KEY_SIZE = 32;
const ID_SIZE = 16;
/** The index of `ulAADLen` in CK_GCM_PARAMS. */
const AAD_LENGTH = 4;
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
  readonly #iv = Buffer.alloc(GCM_NONCE_SIZE);
  #memory: ReturnType<typeof gcmMemory> | undefined;
  #lastIv: bigint | undefined;

  constructor(module: Module, session: bigint, generatesIv: boolean) {
    this.#module = module;
    this.#session = session;
    this.#generatesIv = generatesIv;
  }

  /**
   * Finds the AES key with this label. Throws `key` if there are several, or if the key was ever extractable.
   */
  findKey(label: string): KeyHandle | undefined {
    const { C_FindObjectsInit, C_FindObjects, C_FindObjectsFinal } = this.#module;
    const found = words(0, 0);
    const count = words(0);
    C_FindObjectsInit(this.#session, ...template({ ...aesKey, LABEL: Buffer.from(label) }));
    C_FindObjects(this.#session, found, 2n, count);
    C_FindObjectsFinal(this.#session);
    if (wordAt(count) === 0n) return undefined;
    if (wordAt(count) > 1n) throw new Pkcs11Error('key', `several keys have the label ${label}`);
    if (!this.#staysInside(wordAt(found)))
      throw new Pkcs11Error('key', `the key ${label} is or was extractable, or is not sensitive`);
    return wordAt(found);
  }

  /**
   * Generates and stores an AES-256 key that can only encrypt and decrypt. Throws `key` if it could leave the
   * token.
   */
  generateKey(label: string): KeyHandle {
    const uses = {
      ENCRYPT: true,
      DECRYPT: true,
      WRAP: false,
      UNWRAP: false,
      DERIVE: false,
      SIGN: false,
      VERIFY: false,
    };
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

  /**
   * Returns IV (12 bytes) || ciphertext || tag (16 bytes). Neither input may be empty: SoftHSM 2.6 fails on
   * that.
   */
  encrypt(key: KeyHandle, plaintext: Uint8Array, aad: Uint8Array): Buffer {
    if (this.#generatesIv) this.#iv.fill(0);
    else this.#iv.write(this.#nextIv(), 'hex');
    const sealed = this.#gcm('Encrypt', key, plaintext, aad);
    if (sealed.length !== plaintext.length + GCM_TAG_SIZE)
      throw new Pkcs11Error('failed', 'the token returned a ciphertext of the wrong length');
    if (this.#generatesIv && this.#iv.every((byte) => byte === 0))
      throw new Pkcs11Error('failed', 'the token does not generate IVs, although its settings say so');
    return Buffer.concat([this.#iv, sealed]);
  }

  /**
   * Decrypts the result of `encrypt`. Returns undefined if it does not authenticate. The caller erases the
   * result.
   */
  decrypt(key: KeyHandle, sealed: Uint8Array, aad: Uint8Array): Buffer | undefined {
    if (sealed.length <= GCM_NONCE_SIZE + GCM_TAG_SIZE) return undefined;
    try {
      return this.#decrypt(key, sealed, aad);
    } catch (error) {
      if (!(error instanceof Pkcs11Error)) throw error;
      // SoftHSM 2.6 reports a wrong tag as a general error. If the key still works, the ciphertext was at
      // fault.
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
    this.#iv.set(message.subarray(0, GCM_NONCE_SIZE));
    try {
      return Buffer.from(this.#gcm('Decrypt', key, message.subarray(GCM_NONCE_SIZE), aad));
    } finally {
      this.#memory?.out.subarray(0, message.length).fill(0);
    }
  }

  /**
   * Runs AES-GCM on the IV in `#iv`. Returns the output, which is valid until the next call. Inputs are
   * copied into memory that is kept, because allocating structures for each call costs as much as SoftHSM
   * takes to encrypt.
   */
  #gcm(direction: 'Encrypt' | 'Decrypt', key: KeyHandle, input: Uint8Array, aad: Uint8Array): Buffer {
    if (aad.length === 0 || input.length === 0)
      throw new RangeError('the text or the associated data is empty');
    // Some modules need space for the tag when they decrypt too.
    const size = Math.max(aad.length, input.length + GCM_TAG_SIZE);
    if (this.#memory === undefined || this.#memory.out.length < size)
      this.#memory = gcmMemory(this.#iv, size);
    const { mechanism, parameters, associated, out, outSize } = this.#memory;
    associated.set(aad);
    parameters.writeUInt32LE(aad.length, AAD_LENGTH * WORD);
    outSize.writeUInt32LE(input.length + (direction === 'Encrypt' ? GCM_TAG_SIZE : 0));
    this.#module[direction === 'Encrypt' ? 'C_EncryptInit' : 'C_DecryptInit'](this.#session, mechanism, key);
    this.#module[direction === 'Encrypt' ? 'C_Encrypt' : 'C_Decrypt'](
      this.#session,
      input,
      BigInt(input.length),
      out,
      outSize,
    );
    return out.subarray(0, outSize.readUInt32LE());
  }

  /**
   * IVs count up from a random start (SP 800-38D, section 8.2.2). Two sessions collide only if their ranges
   * overlap, which is far less likely than a collision among as many independent random IVs.
   */
  #nextIv(): string {
    this.#lastIv ??= BigInt(`0x${this.random(GCM_NONCE_SIZE).toString('hex')}`);
    this.#lastIv = (this.#lastIv + 1n) % IV_VALUES;
    return this.#lastIv.toString(16).padStart(2 * GCM_NONCE_SIZE, '0');
  }

  #staysInside(key: KeyHandle): boolean {
    const sensitive = Buffer.alloc(1);
    const extractable = Buffer.alloc(1, 1);
    const never = Buffer.alloc(1);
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

/**
 * Returns a CK_MECHANISM with CK_GCM_PARAMS in the layout of the v2.40 header files, and buffers of `size`
 * bytes.
 */
function gcmMemory(iv: Buffer, size: number) {
  const associated = Buffer.alloc(size);
  const out = Buffer.alloc(size);
  const parameters = words(iv, iv.length, 8 * iv.length, associated, 0, 8 * GCM_TAG_SIZE);
  const mechanism = words(CKM.AES_GCM, parameters, parameters.length);
  return { mechanism, parameters, associated, out, outSize: words(0) };
}
