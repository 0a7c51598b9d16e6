import { MAX_PLAINTEXT } from '@lockholm/keys/hsm/client';
import { type Mechanism, mechanisms } from '@lockholm/keys/hsm/protocol/mechanisms';
import { CallError } from '../errors.ts';
import type { Login } from '../login.ts';
import { EMPTY } from '../rpc/values.ts';
import { createDigest } from './digest.ts';
import type { Operation } from './operation.ts';

/**
 * The bridge itself hashes messages above this size. Shorter messages are sent whole, because an HSM is much
 * faster at ECDSA of a message than of a digest.
 */
const HASHED_ABOVE = 16 * 1024;

/**
 * A signing or verification in progress in the PKCS #11 bridge. With RSA and ECDSA a message can have any
 * length, because the bridge can hash it.
 */
export class Signature implements Operation {
  readonly #hsm: Login;
  readonly #key: { readonly handle: string; readonly mechanism: Mechanism };
  readonly #size: number;
  /** The message so far, unless `#digest` has taken it. */
  #held = EMPTY;
  #digest: Operation | undefined;

  /** `size` is the length of a signature in bytes. */
  constructor(hsm: Login, handle: string, mechanism: Mechanism, size: number) {
    this.#hsm = hsm;
    this.#key = { handle, mechanism };
    this.#size = size;
  }

  get heldBytes(): number {
    return this.#held.length;
  }

  outputSize(_: number, isLast: boolean): number {
    return isLast ? this.#size : 0;
  }

  async update(data: Buffer): Promise<Uint8Array> {
    const message = Buffer.concat([this.#held, data]);
    this.#digest ??= this.#digestFor(message);
    this.#held = this.#digest === undefined ? message : EMPTY;
    await this.#digest?.update(message);
    return EMPTY;
  }

  async finish(last: Buffer, signature?: Buffer): Promise<Uint8Array> {
    const message = Buffer.concat([this.#held, last]);
    const digest = await (this.#digest ?? this.#digestFor(message))?.finish(message);
    const request = { ...this.#key, data: digest ?? message, isDigest: digest !== undefined };
    if (signature === undefined) return (await this.#hsm.call('sign', request)).signature;
    await this.#hsm.call('verify', { ...request, signature });
    return EMPTY;
  }

  /**
   * Returns a new digest operation if the bridge is to hash the message. Throws if the message is too long
   * for the HSM, and the mechanism does not allow hashing it here.
   */
  #digestFor({ length }: Buffer): Operation | undefined {
    const { scheme, hash } = mechanisms.get(this.#key.mechanism.type) ?? {};
    if (hash !== undefined && scheme !== 'hmac')
      return length > HASHED_ABOVE ? createDigest(hash) : undefined;
    if (length > MAX_PLAINTEXT)
      throw new CallError('CKR_DATA_LEN_RANGE', 'this mechanism takes 512 KiB at most');
    return undefined;
  }
}
