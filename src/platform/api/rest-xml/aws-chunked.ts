/**
 * Decodes S3 uploads in the content coding aws-chunked: `<hex size>[;chunk-signature=<hex>]\r\n<data>\r\n`,
 * ended by a chunk of size 0, then trailing headers and an empty line ("Signature calculations ...
 * transferring payload in multiple chunks"). Data is passed on as it arrives, so a reader MUST read to the
 * end before it acts on the data.
 */
import { createHash, type Hash, hash } from 'node:crypto';
import type { ChunkVerifier } from '../../auth/sigv4/chunk-signatures.ts';
import { incompleteBody, RestXmlError } from './error.ts';

export interface ChunkedForm {
  /** Set if the chunks are signed. */
  readonly signatures?: ChunkVerifier;
  /** The name of the one trailing header that was announced. */
  readonly trailer?: string;
}

const LINE_MAX = 4096;
const SIZE = /^([0-9a-fA-F]{1,13})(?:;chunk-signature=([0-9a-f]{64}))?$/;
const LF = 10;
const TRAILER_SIGNATURE = 'x-amz-trailer-signature';

type State = 'size' | 'data' | 'data-end' | 'trailer' | 'end';

/** An incremental decoder for one body. The data is verified only once `finish` has returned. */
export class ChunkedDecoder {
  readonly #form: ChunkedForm;
  /** Trailing headers by name in lower case, once the end was reached. */
  readonly trailers = new Map<string, string>();
  /** Whether an empty line has been read before the trailer signature. */
  #sawEmptyLine = false;
  #state: State = 'size';
  /** The partial line, as a string. A list of one-byte chunks would retain a buffer for each. */
  #line = '';
  /** Bytes of the chunk's data that are still to come. */
  #left = 0;
  #signature = '';
  #hash: Hash | undefined;

  constructor(form: ChunkedForm) {
    this.#form = form;
  }

  /**
   * Decodes more input and yields its payload data. Throws RestXmlError for bad framing or a bad signature.
   */
  *push(bytes: Buffer): Generator<Buffer> {
    for (let at = 0; at < bytes.length; ) {
      if (this.#state === 'end') {
        this.#takePadding(bytes.subarray(at));
        return;
      }
      if (this.#state === 'data') {
        const data = bytes.subarray(at, at + this.#left);
        at += data.length;
        this.#left -= data.length;
        this.#hash?.update(data);
        if (this.#left === 0) this.#state = 'data-end';
        yield data;
      } else at = this.#readLine(bytes, at);
    }
  }

  /** Throws IncompleteBody if the final chunk or the trailing headers are missing. */
  finish(): void {
    if (this.#state !== 'end') throw incompleteBody();
  }

  /** minio-go ends its trailer with one line ending too many. Anything else after the end is refused. */
  #takePadding(bytes: Buffer): void {
    this.#line += bytes.toString('latin1');
    if (!'\r\n'.startsWith(this.#line)) throw malformed('has data after its end');
  }

  /** Consumes input up to the end of the line or of `bytes`, and returns the next offset. */
  #readLine(bytes: Buffer, at: number): number {
    const end = bytes.indexOf(LF, at);
    this.#line += bytes.toString('latin1', at, end === -1 ? bytes.length : end);
    if (this.#line.length > LINE_MAX) throw malformed('has a line that is too long');
    if (end === -1) return bytes.length;
    const line = this.#line;
    this.#line = '';
    this.#takeLine(line.endsWith('\r') ? line.slice(0, -1) : line);
    return end + 1;
  }

  #takeLine(line: string): void {
    switch (this.#state) {
      case 'size':
        this.#beginChunk(line);
        break;
      case 'data-end':
        // Only a line ending may follow a chunk's data. It is not part of the data.
        if (line !== '') throw malformed('has a chunk that is longer than its declared size');
        this.#endChunk();
        this.#state = 'size';
        break;
      default:
        this.#takeTrailer(line);
    }
  }

  #beginChunk(line: string): void {
    const [, size, signature] = SIZE.exec(line) ?? [];
    const { signatures } = this.#form;
    if (size === undefined || (signature !== undefined) !== (signatures !== undefined))
      throw malformed('has a chunk without a proper size or signature');
    this.#left = Number.parseInt(size, 16);
    this.#signature = signature ?? '';
    if (signatures !== undefined) this.#hash = createHash('sha256');
    if (this.#left > 0) this.#state = 'data';
    else {
      this.#endChunk();
      this.#state = 'trailer';
    }
  }

  #endChunk(): void {
    const { signatures } = this.#form;
    if (signatures === undefined || this.#hash === undefined) return;
    if (!signatures.chunk(this.#hash.digest('hex'), this.#signature)) throw notSigned();
  }

  #takeTrailer(line: string): void {
    if (line === '') {
      // Some signers put a line feed and one empty line before the signature.
      const more = this.#form.signatures && this.trailers.size === 1 && !this.trailers.has(TRAILER_SIGNATURE);
      if (!more || this.#sawEmptyLine) this.#endTrailers();
      this.#sawEmptyLine = true;
      return;
    }
    const colon = line.indexOf(':');
    const name = line.slice(0, colon).trim().toLowerCase();
    const known = name === this.#form.trailer || name === TRAILER_SIGNATURE;
    if (colon < 1 || !known || this.trailers.has(name))
      throw malformed('has a trailing header that was not announced');
    this.trailers.set(name, line.slice(colon + 1).trim());
  }

  #endTrailers(): void {
    const { signatures, trailer } = this.#form;
    const signature = this.trailers.get(TRAILER_SIGNATURE);
    const value = trailer === undefined ? undefined : this.trailers.get(trailer);
    if (trailer !== undefined && value === undefined)
      throw malformed('lacks the trailing header that it announced');
    const signs = signatures !== undefined && trailer !== undefined;
    if (signs !== (signature !== undefined))
      throw malformed('has no proper signature of its trailing headers');
    if (signs && !signatures.trailer(hash('sha256', `${trailer}:${value}\n`, 'hex'), signature ?? ''))
      throw notSigned();
    this.#state = 'end';
  }
}

const malformed = (what: string): RestXmlError =>
  new RestXmlError(400, 'InvalidRequest', `The aws-chunked body ${what}.`);
const notSigned = (): RestXmlError =>
  new RestXmlError(
    403,
    'SignatureDoesNotMatch',
    'The request signature we calculated does not match the signature you provided. ' +
      'Check your key and signing method.',
  );
