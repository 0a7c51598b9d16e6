/**
 * Verifies the chunk signatures of a streamed S3 upload ("Signature calculations for the authorization
 * header: transferring payload in multiple chunks"). Each signature covers the previous one, starting with
 * the request's signature.
 */
import { createHmac, type KeyObject, timingSafeEqual } from 'node:crypto';

/** The value of `x-amz-content-sha256` for signed chunks. With trailing headers, `-TRAILER` is appended. */
export const SIGNED_CHUNKS = 'STREAMING-AWS4-HMAC-SHA256-PAYLOAD';

/** Verifies the chunks of one body, in order. Each method returns whether the signature is valid. */
export interface ChunkVerifier {
  /** `sha256` is the hex hash of the chunk's data. */
  chunk(sha256: string, signature: string): boolean;
  /** `sha256` is the hex hash of the trailing headers, each as `name:value` and a line feed. */
  trailer(sha256: string, signature: string): boolean;
}

/** Replaces the seed under `--dev`, where signatures are not checked. */
export const ANY_SIGNATURE = 'any signature';

/** Returns a verifier for one body. With `ANY_SIGNATURE`, it accepts everything. */
export const chunkVerifier = (seed: ChunkSeed | typeof ANY_SIGNATURE): ChunkVerifier =>
  seed === ANY_SIGNATURE ? { chunk: () => true, trailer: () => true } : new ChunkSignatures(seed);

/** The signing key and request signature that start the chain of chunk signatures. */
export interface ChunkSeed {
  readonly key: KeyObject;
  /** The request's signature, in hexadecimal. */
  readonly signature: string;
  /** YYYYMMDDTHHMMSSZ. */
  readonly time: string;
  readonly scope: string;
}

/** The SHA-256 of the empty string. */
const EMPTY = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855';

/** Verifies the chain with constant-time comparisons. After a failure, the caller MUST reject the body. */
export class ChunkSignatures implements ChunkVerifier {
  readonly #seed: ChunkSeed;
  #previous: string;

  constructor(seed: ChunkSeed) {
    this.#seed = seed;
    this.#previous = seed.signature;
  }

  chunk(sha256: string, signature: string): boolean {
    return this.#next(`AWS4-HMAC-SHA256-PAYLOAD\n${this.#chainFields()}\n${EMPTY}\n${sha256}`, signature);
  }

  trailer(sha256: string, signature: string): boolean {
    return this.#next(`AWS4-HMAC-SHA256-TRAILER\n${this.#chainFields()}\n${sha256}`, signature);
  }

  #chainFields(): string {
    return `${this.#seed.time}\n${this.#seed.scope}\n${this.#previous}`;
  }

  #next(text: string, signature: string): boolean {
    const expected = createHmac('sha256', this.#seed.key).update(text).digest();
    const given = Buffer.alloc(expected.length);
    const whole =
      signature.length === 2 * expected.length && given.write(signature, 'hex') === expected.length;
    this.#previous = signature;
    return timingSafeEqual(expected, given) && whole;
  }
}
