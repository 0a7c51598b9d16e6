/**
 * A checksum of stored bytes that their store cannot forge, because it never sees the random key. GMAC (SP 800-38D) is
 * about as fast as a CRC. The text is the base64 of the key and the tag (docs/formats/stored-object.md, "Checksum").
 */
import { type CipherGCM, createCipheriv, createSecretKey } from 'node:crypto';
import { FIXED_NONCE } from './gcm.ts';
import { takeRandom } from './random-pool.ts';

const KEY_SIZE = 16;

export class Gmac {
  readonly #key: Buffer;
  readonly #cipher: CipherGCM;

  /** Given an earlier checksum, it takes that one's key, so that the same bytes give the same text. */
  constructor(earlier?: string) {
    this.#key = earlier ? Buffer.from(earlier, 'base64').subarray(0, KEY_SIZE) : takeRandom(KEY_SIZE);
    this.#cipher = createCipheriv('aes-128-gcm', createSecretKey(this.#key), FIXED_NONCE);
  }

  update(bytes: Uint8Array): this {
    this.#cipher.setAAD(bytes);
    return this;
  }

  /** It can be called only once. */
  digest(): string {
    this.#cipher.final();
    return Buffer.concat([this.#key, this.#cipher.getAuthTag()]).toString('base64');
  }
}
