import { MAX_PLAINTEXT } from '@lockholm/keys/hsm/client';
import { type Mechanism, mechanisms, type Scheme } from '@lockholm/keys/hsm/protocol/mechanisms';
import { CKM } from '@lockholm/keys/pkcs11/constants';
import { CallError } from '../errors.ts';
import type { Login } from '../login.ts';
import { EMPTY } from '../rpc/values.ts';
import type { Operation } from './operation.ts';

const BLOCK = 16;

/** How far a message has been processed. */
interface Position {
  readonly blocks: number;
  /** The last block of ciphertext, which is the next IV of CBC. */
  readonly last?: Uint8Array;
}

/**
 * An encryption or decryption in progress in the PKCS #11 bridge.
 *
 * ECB, CBC and CTR accept any length: each part is a separate HSM call, with the IV that continues the
 * message. GCM and RSA buffer the whole message, so no plaintext is returned before it is authenticated.
 */
export class Cipher implements Operation {
  readonly #hsm: Login;
  readonly #handle: string;
  readonly #mechanism: Mechanism;
  readonly #scheme: Scheme | undefined;
  readonly #size: number;
  readonly #encrypts: boolean;
  /** Input that has not been sent to the HSM yet. */
  #held = EMPTY;
  #position: Position = { blocks: 0 };

  /** `size` is the length of an RSA ciphertext in bytes. */
  constructor(hsm: Login, handle: string, mechanism: Mechanism, size: number, encrypts: boolean) {
    this.#hsm = hsm;
    this.#handle = handle;
    this.#mechanism = mechanism;
    this.#scheme = mechanisms.get(mechanism.type)?.scheme;
    this.#size = size;
    this.#encrypts = encrypts;
  }

  get heldBytes(): number {
    return this.#held.length + (this.#mechanism.aad?.length ?? 0) + (this.#mechanism.label?.length ?? 0);
  }

  outputSize(length: number, isLast: boolean): number {
    const total = this.#held.length + length;
    if (!isLast) return this.#readyBytes(total);
    if (this.#isRsa) return this.#size;
    if (this.#scheme === 'cbc-pad' && this.#encrypts) return total - (total % BLOCK) + BLOCK;
    const tag = (this.#mechanism.tagBits ?? 0) / 8;
    return this.#encrypts ? total + tag : Math.max(0, total - tag);
  }

  async update(data: Buffer): Promise<Uint8Array> {
    const { outputs, position, rest } = await this.#processReady(Buffer.concat([this.#held, data]));
    this.#position = position;
    this.#held = Buffer.from(rest);
    return Buffer.concat(outputs);
  }

  async finish(data: Buffer): Promise<Uint8Array> {
    const input = Buffer.concat([this.#held, data]);
    const { outputs, position, rest } =
      input.length > MAX_PLAINTEXT
        ? await this.#processReady(input)
        : { outputs: [], position: this.#position, rest: input };
    const isDone = rest.length === 0 && position.blocks > 0 && this.#scheme !== 'cbc-pad';
    return Buffer.concat([...outputs, isDone ? EMPTY : await this.#call(this.#mechanismAt(position), rest)]);
  }

  get #isRsa(): boolean {
    return this.#scheme === 'oaep' || this.#scheme === 'pkcs1';
  }

  /** How many of `total` bytes can be processed before the end of the message is known. */
  #readyBytes(total: number): number {
    if (this.#scheme === 'gcm' || this.#isRsa) return 0;
    // When decrypting, hold back the last block, because it has the padding.
    const usable = this.#scheme === 'cbc-pad' && !this.#encrypts ? Math.max(0, total - 1) : total;
    return usable - (usable % BLOCK);
  }

  async #processReady(input: Buffer) {
    const ready = this.#readyBytes(input.length);
    if (input.length - ready > MAX_PLAINTEXT + BLOCK)
      throw this.#tooLong('this mechanism takes 512 KiB at most');
    const outputs: Uint8Array[] = [];
    let position = this.#position;
    for (let at = 0; at < ready; at += MAX_PLAINTEXT) {
      const part = input.subarray(at, Math.min(ready, at + MAX_PLAINTEXT));
      const unpadded = this.#scheme === 'cbc-pad' && { type: CKM.AES_CBC };
      const output = await this.#call({ ...this.#mechanismAt(position), ...unpadded }, part);
      outputs.push(output);
      const last = Buffer.from((this.#encrypts ? output : part).subarray(-BLOCK));
      position = { blocks: position.blocks + part.length / BLOCK, last };
    }
    return { outputs, position, rest: input.subarray(ready) };
  }

  #mechanismAt({ blocks, last }: Position): Mechanism {
    const { iv, counterBits } = this.#mechanism;
    if (iv === undefined || last === undefined) return this.#mechanism;
    if (counterBits === undefined) return { ...this.#mechanism, iv: last };
    const first = BigInt(`0x${Buffer.from(iv).toString('hex')}`);
    const next = first + BigInt(blocks);
    // A carry into the nonce could repeat the key stream of another message.
    if (next >> BigInt(counterBits) !== first >> BigInt(counterBits))
      throw this.#tooLong('the counter overflows');
    return { ...this.#mechanism, iv: Buffer.from(next.toString(16).padStart(2 * BLOCK, '0'), 'hex') };
  }

  async #call(mechanism: Mechanism, data: Buffer): Promise<Uint8Array> {
    const key = { handle: this.#handle, mechanism };
    return this.#encrypts
      ? (await this.#hsm.call('encryptData', { ...key, plaintext: data })).ciphertext
      : (await this.#hsm.call('decryptData', { ...key, ciphertext: data })).plaintext;
  }

  #tooLong(why: string): CallError {
    return new CallError(this.#encrypts ? 'CKR_DATA_LEN_RANGE' : 'CKR_ENCRYPTED_DATA_LEN_RANGE', why);
  }
}
