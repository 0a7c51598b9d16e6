/**
 * A request body that an operation reads once, as it arrives. If the bytes are not those that were signed,
 * the stream ends with an error. So an operation MUST read to the end before it commits.
 */
import { createHash } from 'node:crypto';
import { ServiceError } from '../../../../base/errors.ts';
import { bodyTooLarge } from '../errors.ts';

/** A streamed request body, independent of how its integrity is verified. */
export interface RequestBody extends AsyncIterable<Buffer> {
  /** True once the whole body has been read and has passed verification. */
  readonly verified: boolean;
}

/**
 * Hashes a body as it is read. Iteration throws ServiceError if the body is too large or its SHA-256 differs.
 */
export class BodyStream implements RequestBody {
  readonly #source: AsyncIterable<Buffer>;
  readonly #sha256: string;
  readonly #limit: number;
  #verified = false;

  /** `sha256` in hexadecimal, as declared and signed; `limit` in bytes. */
  constructor(source: AsyncIterable<Buffer>, sha256: string, limit: number) {
    this.#source = source;
    this.#sha256 = sha256;
    this.#limit = limit;
  }

  get verified(): boolean {
    return this.#verified;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    const hash = createHash('sha256');
    let size = 0;
    for await (const chunk of this.#source) {
      size += chunk.length;
      if (size > this.#limit) throw bodyTooLarge();
      hash.update(chunk);
      yield chunk;
    }
    if (hash.digest('hex') !== this.#sha256) {
      throw new ServiceError(
        'XAmzContentSHA256Mismatch',
        "The provided 'x-amz-content-sha256' header does not match what was computed.",
      );
    }
    this.#verified = true;
  }
}
