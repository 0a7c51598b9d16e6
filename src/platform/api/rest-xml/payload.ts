/**
 * Decodes and verifies the body of an S3 upload. The header `x-amz-content-sha256` selects its form: hashed,
 * unsigned or chunked (S3 API reference, "Authenticating requests").
 */
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Authenticated } from '../../auth/authenticator.ts';
import { chunkVerifier, SIGNED_CHUNKS } from '../../auth/sigv4/chunk-signatures.ts';
import { isPresigned } from '../../auth/sigv4/presigned.ts';
import { bodyTooLarge } from '../errors.ts';
import {
  type BodyDecoder,
  BodyStream,
  createHashVerifier,
  type Pieces,
  type RequestBody,
} from '../http/body-stream.ts';
import { ChunkedDecoder, type ChunkedForm } from './aws-chunked.ts';
import { incompleteBody, RestXmlError } from './error.ts';

export interface Payload extends RequestBody {
  /** The declared size of the data in bytes, without chunk framing. */
  readonly length: number;
  /** Trailing headers, by name in lower case, once the end was reached. */
  readonly trailers: ReadonlyMap<string, string>;
  /** The trailing header that was announced. */
  readonly trailer: string | undefined;
}

const UNSIGNED = 'UNSIGNED-PAYLOAD';
const UNSIGNED_CHUNKS = 'STREAMING-UNSIGNED-PAYLOAD-TRAILER';
const DECODED_LENGTH = 'x-amz-decoded-content-length';
const NOT_IMPLEMENTED = 'A header you provided implies functionality that is not implemented';
const HEX_SHA256 = /^[0-9a-f]{64}$/;
const forms: ReadonlyMap<string, { readonly signed: boolean; readonly trailer: boolean }> = new Map([
  [SIGNED_CHUNKS, { signed: true, trailer: false }],
  [`${SIGNED_CHUNKS}-TRAILER`, { signed: true, trailer: true }],
  [UNSIGNED_CHUNKS, { signed: false, trailer: true }],
]);

/**
 * Returns a body that is decoded and verified as it is read. `seed` returns the request's signature and
 * signing key, from which the chunk signatures are chained. It is called when reading starts, which is after
 * authentication. Throws ServiceError if the headers are invalid or declare more than `limit` bytes.
 */
export function openPayload(
  head: HttpHead,
  source: Pieces,
  limit: number,
  seed: () => Authenticated['chunkSeed'],
): Payload {
  const declared = declaredHash(head);
  const form = forms.get(declared);
  const length = announcedLength(head, form === undefined ? 'content-length' : DECODED_LENGTH);
  if (length > limit) throw bodyTooLarge();
  const trailer = head.get('x-amz-trailer')?.trim().toLowerCase();
  if (form === undefined) {
    if (trailer !== undefined || head.get(DECODED_LENGTH) !== undefined)
      throw invalid('A body in aws-chunked must be declared as one of the STREAMING forms.');
    const createDecoder = () => (declared === UNSIGNED ? UNVERIFIED : createHashVerifier(declared, limit));
    return new DecodedPayload(source, createDecoder, { length, trailer, trailers: NO_TRAILERS });
  }
  if (trailer !== undefined && !form.trailer)
    throw invalid('x-amz-trailer needs one of the STREAMING-...-TRAILER forms.');
  const trailers = new Map<string, string>();
  const createDecoder = () =>
    createChunkedDecoder(length, trailers, {
      ...(trailer !== undefined && { trailer }),
      ...(form.signed && { signatures: chunkVerifier(requireSeed(seed())) }),
    });
  return new DecodedPayload(source, createDecoder, { length, trailer, trailers });
}

/**
 * Returns `x-amz-content-sha256`, or throws RestXmlError if it is invalid. Only presigned and anonymous
 * requests may omit it, and their payload then counts as unsigned.
 */
export function declaredHash(head: HttpHead): string {
  const declared = head.get('x-amz-content-sha256');
  if (declared === undefined && isPresigned(head)) return UNSIGNED;
  if (declared === undefined && head.get('authorization') === undefined)
    return head.get('x-amz-trailer') === undefined ? UNSIGNED : UNSIGNED_CHUNKS;
  if (declared === undefined) throw invalid('Missing required header for this request: x-amz-content-sha256');
  if (declared.startsWith('STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD'))
    throw new RestXmlError(501, 'NotImplemented', 'Signatures of version 4A are not supported.');
  if (declared === UNSIGNED || forms.has(declared) || HEX_SHA256.test(declared)) return declared;
  throw new RestXmlError(
    400,
    'InvalidArgument',
    'x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, ' +
      'STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER or a valid sha256 value.',
    { elements: { ArgumentName: 'x-amz-content-sha256', ArgumentValue: declared } },
  );
}

function announcedLength(head: HttpHead, name: string): number {
  const text = head.get(name);
  if (text === undefined && name === 'content-length' && head.get('transfer-encoding') !== undefined)
    throw new RestXmlError(501, 'NotImplemented', NOT_IMPLEMENTED, {
      elements: { Header: 'Transfer-Encoding' },
    });
  if (text === undefined)
    throw new RestXmlError(411, 'MissingContentLength', 'You must provide the Content-Length HTTP header.');
  if (!/^[0-9]{1,15}$/.test(text)) throw invalid(`${name} must be a number of bytes.`);
  return Number(text);
}

const invalid = (message: string): RestXmlError => new RestXmlError(400, 'InvalidRequest', message);

function requireSeed(seed: Authenticated['chunkSeed']): NonNullable<Authenticated['chunkSeed']> {
  if (seed === undefined) throw invalid('Signed chunks require an Authorization header.');
  return seed;
}

const NO_TRAILERS: ReadonlyMap<string, string> = new Map();

/** Passes on a body that the signature does not cover. The client may send a checksum. */
const UNVERIFIED: BodyDecoder = { push: (bytes) => [bytes].values(), finish: () => undefined };

/**
 * Returns a decoder for `length` bytes of data in aws-chunked. It fills `trailers` once they are verified.
 */
function createChunkedDecoder(length: number, trailers: Map<string, string>, form: ChunkedForm): BodyDecoder {
  const decoder = new ChunkedDecoder(form);
  let size = 0;
  return {
    *push(bytes) {
      for (const data of decoder.push(bytes)) {
        size += data.length;
        if (size > length) throw incompleteBody(DECODED_LENGTH);
        yield data;
      }
    },
    finish() {
      decoder.finish();
      if (size !== length) throw incompleteBody(DECODED_LENGTH);
      for (const [name, value] of decoder.trailers) trailers.set(name, value);
    },
  };
}

class DecodedPayload extends BodyStream implements Payload {
  readonly length: number;
  readonly trailer: string | undefined;
  readonly trailers: ReadonlyMap<string, string>;

  constructor(source: Pieces, createDecoder: () => BodyDecoder, fields: Omit<Payload, keyof RequestBody>) {
    super(source, createDecoder);
    this.length = fields.length;
    this.trailer = fields.trailer;
    this.trailers = fields.trailers;
  }
}
