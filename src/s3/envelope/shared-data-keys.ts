/**
 * A short-lived cache of SSE-S3 data keys. Objects that are written to a bucket within a second share one
 * data key, which saves a call to the key engine per object. Each object's own key is still wrapped under a
 * key that is derived for that object alone.
 */
import type { AccountId } from '@lockholm/base/ids';
import type { WrappedDataKey } from './s3-root.ts';

/** How long a data key stays in memory. */
const LIFE_MS = 1000;

export interface SharedDataKey extends Pick<WrappedDataKey, 'root'> {
  /** The data key. A timer erases it, so it MUST be used before yielding to the event loop. */
  readonly plaintext: Uint8Array;
  /** Base64. */
  readonly wrapped: string;
}

/** Objects share a data key only if they have the same scope. */
interface Scope {
  /** The bucket's owner. It is included because the bucket's name may pass to another account. */
  readonly account: AccountId;
  readonly bucket: string;
  /**
   * The account's current S3 root key. It wraps the data key. It is included so that sharing ends when the
   * root key is replaced, because the previous root key may be compromised.
   */
  readonly root: string | undefined;
}

/** Caches one data key per bucket, and erases it after LIFE_MS. */
export class SharedDataKeys {
  readonly #keys = new Map<string, Promise<SharedDataKey>>();

  /**
   * Returns the data key of a bucket. If none is cached, it calls `generate` and takes ownership of the
   * result.
   */
  get(
    { account, bucket, root = '' }: Scope,
    generate: () => Promise<WrappedDataKey>,
  ): Promise<SharedDataKey> {
    const name = `${account}/${bucket}/${root}`;
    const known = this.#keys.get(name);
    if (known !== undefined) return known;
    const made = this.#generate(name, generate);
    this.#keys.set(name, made);
    made.catch(() => this.#keys.delete(name));
    return made;
  }

  async #generate(name: string, generate: () => Promise<WrappedDataKey>): Promise<SharedDataKey> {
    const { plaintext: made, wrapped, root } = await generate();
    const plaintext = Buffer.from(made);
    made.fill(0);
    const forget = () => {
      this.#keys.delete(name);
      plaintext.fill(0);
    };
    setTimeout(forget, LIFE_MS).unref();
    return { plaintext, wrapped: Buffer.from(wrapped).toString('base64'), root };
  }
}
