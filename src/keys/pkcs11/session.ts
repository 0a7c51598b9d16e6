/**
 * Finds, generates, uses and destroys AES-256 keys in a PKCS #11 token, such as a hardware HSM. The keys
 * never leave the token, and are identified by their labels.
 */

import type { Cipher } from './cipher.ts';
import { CKA, CKK, CKM, CKO, type Result } from './constants.ts';
import { Pkcs11Error } from './errors.ts';
import { type Module, wordAt, words } from './module.ts';
import { BLOCK_SIZE, type EncryptBlock, Xaes } from './xaes.ts';

/** The handle of a key. It is valid only in the session that found or generated the key. */
type KeyHandle = bigint;
type Attributes = { readonly [N in keyof typeof CKA]?: boolean | number | Buffer };

/**
 * Whether a holder of the PIN can enable CKA_DERIVE, which lets a key be extracted from some tokens. It is
 * `unknown` after an unexpected error.
 */
export type Derivation = 'possible' | 'refused' | 'unknown';

/** The token of a session. */
export interface SessionToken {
  readonly module: Module;
  /**
   * Whether keys need a CKA_ID. Mozilla's NSS replaces a key that has the same id, even if the id is empty.
   */
  readonly needsId: boolean;
  offers(mechanism: keyof typeof CKM): boolean;
  /** Initializes the module again and logs in, as a new process would. Returns the new session. */
  restart(): bigint;
}

/**
 * The attributes by which keys are searched. NetHSM reports its AES keys as generic secrets, so a search does
 * not name the type.
 */
const secretKey = { CLASS: CKO.SECRET_KEY, TOKEN: true } as const;
const AES_KEY_SIZE = 32;
const newKey = {
  ...secretKey,
  KEY_TYPE: CKK.AES,
  VALUE_LEN: AES_KEY_SIZE,
  PRIVATE: true,
  SENSITIVE: true,
  EXTRACTABLE: false,
  ENCRYPT: true,
  DECRYPT: true,
  WRAP: false,
  UNWRAP: false,
  DERIVE: false,
  SIGN: false,
  VERIFY: false,
} as const;
/** The size in bytes of a new key's CKA_ID. */
const ID_SIZE = 20;
/** The sizes in bytes of AES-128 and AES-192 keys, which are refused. */
const SHORTER_KEY_SIZES = [16n, 24n];
const PROBE = Buffer.from('lockholm/probe');

export const CANNOT_GENERATE =
  'the token cannot generate AES keys, so it serves only a seal, with a key from the tools of its maker';
const generationProblems: Partial<Record<Result, string>> = {
  CKR_FUNCTION_NOT_SUPPORTED: CANNOT_GENERATE,
  CKR_MECHANISM_INVALID: CANNOT_GENERATE,
  CKR_DEVICE_MEMORY: 'the token is full: delete keys that are no longer needed',
};

/** A logged-in session with a token. All methods throw Pkcs11Error. */
export class TokenSession {
  readonly #token: SessionToken;
  /** A cache of the keys that were found, because searching a token takes milliseconds. */
  readonly #ciphers = new Map<string, Cipher>();
  #session: bigint;

  constructor(token: SessionToken, session: bigint) {
    this.#token = token;
    this.#session = session;
  }

  /**
   * Returns a cipher for the key, or undefined if no key has the label. Throws `key` if several keys have it,
   * if the key was ever extractable, or if the token does not offer AES-CBC.
   */
  findKey(label: string): Cipher | undefined {
    const known = this.#ciphers.get(label);
    if (known !== undefined) return known;
    const key = this.#find(label);
    if (key === undefined) return undefined;
    const cipher = this.#cipherOf(key);
    this.#ciphers.set(label, cipher);
    return cipher;
  }

  hasKey(label: string): boolean {
    return this.#find(label) !== undefined;
  }

  /**
   * Generates and stores a key for XAES-256-GCM.
   *
   * Some modules report a new key differently after they have read it back from the hardware, and data would
   * be lost if the next start could not find its key. So this method restarts the module, finds the key by
   * its label, and tests it. If that fails, it destroys the key.
   */
  generateKey(label: string): Cipher {
    const generated = this.#generate(label);
    try {
      this.tryKey(label);
    } catch (error) {
      this.#destroy(generated);
      throw error;
    }
    this.restart();
    try {
      return this.tryKey(label);
    } catch (error) {
      this.destroyKey(label);
      throw error;
    }
  }

  /** Finds a key for XAES-256-GCM, and proves that it decrypts what it encrypts. */
  tryKey(label: string): Cipher {
    const cipher = this.findKey(label);
    if (cipher === undefined)
      throw new Pkcs11Error(
        'key',
        `the token does not find the key ${label} by its label: update its module`,
      );
    if (cipher.decrypt(cipher.encrypt(PROBE, PROBE), PROBE)?.equals(PROBE) !== true)
      throw new Pkcs11Error('failed', 'the token does not decrypt what it encrypted');
    return cipher;
  }

  /** Destroys a key. Does nothing if no key has the label. Throws `key` if there are several. */
  destroyKey(label: string): void {
    const key = this.#search(label);
    if (key !== undefined) this.#destroy(key);
  }

  /**
   * Tries to enable CKA_DERIVE on a key, and on copies of it, which are destroyed again. The key MUST be a
   * temporary one, because it may stay changed.
   */
  tryEnablingDerivation(label: string): Derivation {
    const key = this.#find(label);
    if (key === undefined) return 'unknown';
    const { C_CopyObject, C_SetAttributeValue } = this.#token.module;
    // Some tokens report success and ignore the change, so the attribute is read back.
    const canDerive = (object: KeyHandle): boolean => this.#read(object, 'DERIVE')?.[0] !== 0;
    const enable = (object: KeyHandle): boolean => {
      C_SetAttributeValue(this.#session, object, ...template({ DERIVE: true }));
      return canDerive(object);
    };
    const copies: KeyHandle[] = [];
    const onCopy = (attributes: Attributes, test: (copy: KeyHandle) => boolean) => (): boolean => {
      const copy = words(0);
      C_CopyObject(this.#session, key, ...template(attributes), copy);
      copies.push(wordAt(copy));
      return test(wordAt(copy));
    };
    const found = findDerivation([
      () => this.#read(key, 'DERIVE')?.some((byte) => byte !== 0) === true,
      () => enable(key),
      // A token may allow only session objects as copies, or only stored objects.
      ...[false, true].flatMap((TOKEN) => [
        onCopy({ TOKEN, DERIVE: true }, canDerive),
        onCopy({ TOKEN }, enable),
      ]),
    ]);
    for (const copy of copies) this.#destroy(copy);
    return found;
  }

  /**
   * Restarts the module, which clears its caches. Ciphers that were returned earlier MUST NOT be used again.
   */
  restart(): void {
    this.#ciphers.clear();
    this.#session = this.#token.restart();
  }

  /** Returns `size` bytes from the token's generator. */
  random(size: number): Buffer {
    const out = Buffer.alloc(size);
    this.#token.module.C_GenerateRandom(this.#session, out, BigInt(size));
    return out;
  }

  #generate(label: string): KeyHandle {
    this.#requireMechanism('AES_CBC');
    if (!this.#token.offers('AES_KEY_GEN')) throw new Pkcs11Error('key', CANNOT_GENERATE);
    // Set an id only where it is needed, because other vendors give it a meaning. On a SmartCard-HSM, its
    // first byte selects the key's slot.
    const id = this.#token.needsId ? { ID: this.random(ID_SIZE) } : {};
    const attributes = template({ ...newKey, LABEL: Buffer.from(label), ...id });
    const key = words(0);
    try {
      this.#token.module.C_GenerateKey(this.#session, words(CKM.AES_KEY_GEN, null, 0), ...attributes, key);
    } catch (error) {
      const problem = error instanceof Pkcs11Error && error.result && generationProblems[error.result];
      throw problem ? new Pkcs11Error('key', problem) : error;
    }
    return wordAt(key);
  }

  #destroy(key: KeyHandle): void {
    this.#ciphers.clear();
    this.#token.module.C_DestroyObject(this.#session, key);
  }

  #find(label: string): KeyHandle | undefined {
    const key = this.#search(label);
    if (key === undefined || this.#staysInside(key)) return key;
    throw new Pkcs11Error('key', `the key ${label} is or was extractable, or is not sensitive`);
  }

  #search(label: string): KeyHandle | undefined {
    const { C_FindObjectsInit, C_FindObjects, C_FindObjectsFinal } = this.#token.module;
    const found = words(0, 0);
    const count = words(0);
    C_FindObjectsInit(this.#session, ...template({ ...secretKey, LABEL: Buffer.from(label) }));
    C_FindObjects(this.#session, found, 2n, count);
    C_FindObjectsFinal(this.#session);
    if (wordAt(count) > 1n) throw new Pkcs11Error('key', `several keys have the label ${label}`);
    return wordAt(count) === 0n ? undefined : wordAt(found);
  }

  #cipherOf(key: KeyHandle): Cipher {
    this.#requireMechanism('AES_CBC');
    const size = this.#read(key, 'VALUE_LEN');
    if (SHORTER_KEY_SIZES.some((shorter) => size?.equals(words(shorter))))
      throw new Pkcs11Error('key', 'the key has fewer than 256 bits: create an AES-256 key');
    return new Xaes(blockCipherOf((mechanism, block) => this.#encrypt(key, mechanism, block)));
  }

  #requireMechanism(name: keyof typeof CKM): void {
    if (!this.#token.offers(name)) throw lacksMechanism(name);
  }

  #encrypt(key: KeyHandle, mechanism: Buffer, input: Uint8Array): Buffer {
    const { C_EncryptInit, C_Encrypt } = this.#token.module;
    const out = Buffer.alloc(2 * BLOCK_SIZE);
    const written = words(out.length);
    C_EncryptInit(this.#session, mechanism, key);
    try {
      C_Encrypt(this.#session, input, BigInt(input.length), out, written);
    } catch (error) {
      out.fill(0);
      throw error;
    }
    return out.subarray(0, written.readUInt32LE());
  }

  /** Whether the key is sensitive, and has never been extractable. */
  #staysInside(key: KeyHandle): boolean {
    const sensitive = Buffer.alloc(1);
    const extractable = Buffer.alloc(1, 1);
    const never = Buffer.alloc(1);
    const wanted = { SENSITIVE: sensitive, EXTRACTABLE: extractable, NEVER_EXTRACTABLE: never };
    this.#token.module.C_GetAttributeValue(this.#session, key, ...template(wanted));
    return sensitive[0] !== 0 && extractable[0] === 0 && never[0] !== 0;
  }

  /** Returns an attribute of at most 32 bytes, or undefined if the key does not have it. */
  #read(key: KeyHandle, name: keyof typeof CKA): Buffer | undefined {
    const value = Buffer.alloc(32);
    const [attribute, count] = template({ [name]: value });
    try {
      this.#token.module.C_GetAttributeValue(this.#session, key, attribute, count);
    } catch (error) {
      if (error instanceof Pkcs11Error && absentAttribute.includes(error.result)) return undefined;
      throw error;
    }
    return value.subarray(0, Number(wordAt(attribute, 2)));
  }
}

const absentAttribute: readonly (Result | undefined)[] = [
  'CKR_ATTRIBUTE_TYPE_INVALID',
  'CKR_ATTRIBUTE_SENSITIVE',
  'CKR_BUFFER_TOO_SMALL',
];

const refusedChange: readonly (Result | undefined)[] = [
  'CKR_ACTION_PROHIBITED',
  'CKR_ATTRIBUTE_READ_ONLY',
  'CKR_ATTRIBUTE_TYPE_INVALID',
  'CKR_ATTRIBUTE_VALUE_INVALID',
  'CKR_FUNCTION_NOT_SUPPORTED',
  'CKR_TEMPLATE_INCONSISTENT',
];

/** Runs the attempts until one returns true. Returns `refused` only if the token refused them all. */
function findDerivation(attempts: readonly (() => boolean)[]): Derivation {
  let found: Derivation = 'refused';
  for (const attempt of attempts) {
    try {
      if (attempt()) return 'possible';
    } catch (error) {
      if (!(error instanceof Pkcs11Error)) throw error;
      if (!refusedChange.includes(error.result)) found = 'unknown';
    }
  }
  return found;
}

export const lacksMechanism = (name: keyof typeof CKM): Pkcs11Error =>
  new Pkcs11Error('key', `the token lacks CKM_${name}: enable it with the tools of its maker, or update it`);

/**
 * Returns a function that encrypts one AES block in the token. It uses AES-CBC with a zero IV, which is
 * equivalent, because not all tokens offer ECB.
 */
function blockCipherOf(encrypt: (mechanism: Buffer, block: Uint8Array) => Buffer): EncryptBlock {
  const iv = Buffer.alloc(BLOCK_SIZE);
  const mechanism = words(CKM.AES_CBC, iv, BLOCK_SIZE);
  return (block) => {
    // A module may have written its chaining value over the IV.
    iv.fill(0);
    const out = encrypt(mechanism, block);
    if (out.length !== BLOCK_SIZE || out.equals(block))
      throw new Pkcs11Error('failed', 'the token does not encrypt');
    return out;
  };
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
