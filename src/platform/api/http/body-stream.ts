/**
 * A request body that an operation reads once, as it arrives. If the bytes are not those that were signed,
 * the stream ends with an error. So an operation MUST read to the end before it commits.
 */
import { createHash } from 'node:crypto';
import { ServiceError } from '@lockholm/base/errors';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { bodyTooLarge } from '../errors.ts';

/** Takes the next piece of a body. If it returns a promise, the piece after that waits for the promise. */
export type TakePiece = (piece: Buffer) => Promise<void> | undefined;

/** Bytes that are read once, either by iteration or with `forEachPiece`. */
export interface Pieces extends AsyncIterable<Buffer> {
  /** Implements `forEachPiece` without the promises that iteration creates for each TLS record. */
  pushTo?(take: TakePiece): Promise<void>;
}

/**
 * Passes all pieces to `take`, in the caller's asynchronous context. Rejects if the source or `take` fails,
 * but never while a call of `take` is pending.
 */
export async function forEachPiece(pieces: Pieces, take: TakePiece): Promise<void> {
  if (pieces.pushTo !== undefined) return pieces.pushTo(take);
  for await (const piece of pieces) await take(piece);
}

/** A streamed request body, independent of how its integrity is verified. */
export interface RequestBody extends Pieces {
  /** True once the whole body has been read and has passed verification. */
  readonly verified: boolean;
}

/** Decodes and verifies one body. Its methods throw if the body is invalid. */
export interface BodyDecoder {
  /** Returns the data in the next bytes of the request. */
  push(bytes: Buffer): IterableIterator<Buffer>;
  /** Is called after the last bytes. */
  finish(): void;
}

/**
 * The reader may yield to the event loop after this many pieces. One read can hold 10,000 chunks of one byte.
 */
const PIECES_PER_STEP = 64;

/** Reads a body through a decoder. */
export class BodyStream implements RequestBody {
  readonly #source: Pieces;
  readonly #createDecoder: () => BodyDecoder;
  #pieces = 0;
  #verified = false;

  /** `createDecoder` is called when reading starts. */
  constructor(source: Pieces, createDecoder: () => BodyDecoder) {
    this.#source = source;
    this.#createDecoder = createDecoder;
  }

  get verified(): boolean {
    return this.#verified;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    const decoder = this.#createDecoder();
    for await (const bytes of this.#source)
      for (const piece of decoder.push(bytes)) {
        const pause = this.#countPiece();
        if (pause !== undefined) await pause;
        yield piece;
      }
    decoder.finish();
    this.#verified = true;
  }

  async pushTo(take: TakePiece): Promise<void> {
    const decoder = this.#createDecoder();
    const takeAll = (pieces: Iterator<Buffer>): Promise<void> | undefined => {
      for (let next = pieces.next(); !next.done; next = pieces.next()) {
        const piece = next.value;
        const pending = this.#countPiece()?.then(() => take(piece)) ?? take(piece);
        if (pending !== undefined) return pending.then(() => takeAll(pieces));
      }
      return undefined;
    };
    await forEachPiece(this.#source, (bytes) => takeAll(decoder.push(bytes)));
    decoder.finish();
    this.#verified = true;
  }

  /** Returns a promise if the next piece has to wait for other callers' work. */
  #countPiece(): Promise<void> | undefined {
    return ++this.#pieces % PIECES_PER_STEP === 0 ? yieldIfDue() : undefined;
  }
}

/**
 * Returns a decoder that throws ServiceError if the body is too large or its SHA-256 differs. `sha256` is in
 * hexadecimal, as declared and signed, and `limit` in bytes.
 */
export function createHashVerifier(sha256: string, limit: number): BodyDecoder {
  const hash = createHash('sha256');
  let size = 0;
  return {
    push(bytes) {
      size += bytes.length;
      if (size > limit) throw bodyTooLarge();
      hash.update(bytes);
      return [bytes].values();
    },
    finish() {
      if (hash.digest('hex') !== sha256)
        throw new ServiceError(
          'XAmzContentSHA256Mismatch',
          "The provided 'x-amz-content-sha256' header does not match what was computed.",
        );
    },
  };
}
