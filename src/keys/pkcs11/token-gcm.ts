/**
 * Encrypts with AES-GCM inside a PKCS #11 token. Only keys that version 0.4.0 or earlier generated use this,
 * because a key never changes its cipher construction. Newer keys use xaes.ts.
 */
import { GCM_NONCE_SIZE, GCM_TAG_SIZE } from '../../base/crypto/gcm.ts';
import { randomBytes } from '../../base/crypto/random.ts';
import { CKM, type Result } from './constants.ts';
import type { Cipher } from './construction.ts';
import { Pkcs11Error } from './errors.ts';
import { words } from './module.ts';

/** Runs one operation of the token with the key, and returns its output of at most `size` bytes. */
export type RunCipher = (
  direction: 'Encrypt' | 'Decrypt',
  mechanism: Buffer,
  input: Uint8Array,
  size: number,
) => Buffer;

const PROBE = Buffer.from('lockholm/probe');
const notAuthentic: readonly (Result | undefined)[] = [
  'CKR_ENCRYPTED_DATA_INVALID',
  'CKR_ENCRYPTED_DATA_LEN_RANGE',
  'CKR_AEAD_DECRYPT_FAILED',
];

/**
 * A cipher that runs AES-GCM in the token. Neither the plaintext nor the associated data may be empty:
 * SoftHSM 2.6 fails on that.
 */
export class TokenGcm implements Cipher {
  readonly #run: RunCipher;
  readonly #generatesIv: boolean;

  constructor(run: RunCipher, generatesIv: boolean) {
    this.#run = run;
    this.#generatesIv = generatesIv;
  }

  encrypt(plaintext: Uint8Array, aad: Uint8Array): Buffer {
    const iv = this.#generatesIv ? Buffer.alloc(GCM_NONCE_SIZE) : randomBytes(GCM_NONCE_SIZE);
    const size = plaintext.length + GCM_TAG_SIZE;
    const sealed = this.#run('Encrypt', mechanismOf(iv, aad), plaintext, size);
    if (sealed.length !== size)
      throw new Pkcs11Error('failed', 'the token returned a ciphertext of the wrong length');
    if (this.#generatesIv && iv.every((byte) => byte === 0))
      throw new Pkcs11Error('failed', 'the token does not generate IVs, although its settings say so');
    return Buffer.concat([iv, sealed]);
  }

  decrypt(sealed: Uint8Array, aad: Uint8Array): Buffer | undefined {
    if (sealed.length <= GCM_NONCE_SIZE + GCM_TAG_SIZE) return undefined;
    try {
      return this.#decrypt(sealed, aad);
    } catch (error) {
      if (!(error instanceof Pkcs11Error)) throw error;
      // SoftHSM 2.6 reports a wrong tag as a general error. If the key still works, the ciphertext was at
      // fault.
      if (!notAuthentic.includes(error.result)) this.#probe();
      return undefined;
    }
  }

  #probe(): void {
    if (!this.#decrypt(this.encrypt(PROBE, PROBE), PROBE).equals(PROBE))
      throw new Pkcs11Error('failed', 'the token does not decrypt what it encrypted');
  }

  #decrypt(message: Uint8Array, aad: Uint8Array): Buffer {
    const sealed = message.subarray(GCM_NONCE_SIZE);
    // Some modules need space for the tag when they decrypt too.
    return this.#run('Decrypt', mechanismOf(message.subarray(0, GCM_NONCE_SIZE), aad), sealed, sealed.length);
  }
}

/** Returns a CK_MECHANISM with CK_GCM_PARAMS in the layout of the v2.40 header files. */
function mechanismOf(iv: Uint8Array, aad: Uint8Array): Buffer {
  const parameters = words(iv, iv.length, 8 * iv.length, aad, aad.length, 8 * GCM_TAG_SIZE);
  return words(CKM.AES_GCM, parameters, parameters.length);
}
