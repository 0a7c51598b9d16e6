/** Parses an S3 request into bucket, key and query. */

import { HttpHead } from '@lockholm/base/net/http-head';
import type { ServerNames } from '@lockholm/platform/api/bucket-host';
import { algorithms, newDigest } from '@lockholm/platform/api/rest-xml/checksums';
import type { Payload } from '@lockholm/platform/api/rest-xml/payload';
import { invalidArgument } from '../../errors.ts';
import { decodeKey } from '../../model/names.ts';

export interface RequestTarget {
  /** Set for S3 Control requests. */
  readonly on?: 'account';
  /** Empty if the request has no bucket. */
  readonly bucket: string;
  /** The key, still percent-encoded. Empty if the request has no key. */
  readonly encodedKey: string;
  readonly query: ReadonlyMap<string, string>;
}

export interface S3Request extends RequestTarget {
  readonly head: HttpHead;
  readonly key: string;
  /** The buffered body, at most a few MiB. Empty if the operation takes no document. */
  readonly body: Buffer;
  /** The streamed body. Undefined unless the operation uploads content. */
  readonly payload: Payload | undefined;
  /** The fields of a form that was posted, by name in lower case. */
  readonly form?: ReadonlyMap<string, string>;
}

const OWN_PATHS = /^\/(?:healthz$|_lockholm(?:\/|$))/;
/**
 * Whether S3 may serve the path. The server's own paths, such as `/healthz`, are reserved under every host
 * name.
 */
export const isS3Path = (path: string): boolean => path.startsWith('/') && !OWN_PATHS.test(path);

/**
 * Parses the bucket, key and query. The bucket comes from the host name if that selects one, or else from the
 * path.
 */
export function parseRequestTarget(head: HttpHead, names?: ServerNames): RequestTarget {
  const query = parseQuery(head.query);
  const inHost = names?.bucketIn(head);
  if (inHost !== undefined) return { bucket: inHost, encodedKey: head.path.slice(1), query };
  const [, bucket = '', ...rest] = head.path.split('/');
  return { bucket, encodedKey: rest.join('/'), query };
}

/** The parameters that hold the signature of a presigned URL. */
export const PRESIGNED =
  /^X-Amz-(?:Algorithm|Credential|Date|Expires|SignedHeaders|Signature|Security-Token|Content-Sha256)$/;

/** The conditional headers that a query may carry in place of headers. */
export const QUERY_CONDITIONS: readonly string[] = ['if-match', 'if-none-match'];
const QUERY_HEADER = /^(?:x-amz-|if-(?:none-)?match$)/i;

/** Returns the first value of each parameter. Invalid percent escapes are kept, and `+` is a space. */
function parseQuery(query: string): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  if (query === '') return found;
  // URLSearchParams would drop a leading `?`, which a signature treats as part of the name.
  for (const [sent, value] of new URLSearchParams(`&${query}`)) {
    // These parameters stand for headers, whose names are case-insensitive. The AWS SDK for Go capitalises
    // them.
    const name = QUERY_HEADER.test(sent) && !PRESIGNED.test(sent) ? sent.toLowerCase() : sent;
    if (!found.has(name)) found.set(name, value);
  }
  return found;
}

/** Decodes the key and the headers in the query. Throws ServiceError if either is invalid. */
export const createRequest = (
  head: HttpHead,
  named: RequestTarget,
  { body = Buffer.alloc(0), payload }: { readonly body?: Buffer; readonly payload?: Payload },
): S3Request => ({
  ...named,
  head: withQueryHeaders(joinRepeatedHeaders(head), named.query),
  key: decodeKey(named.encodedKey),
  body,
  payload,
});

/**
 * Joins repeated headers with commas, as signature verification does. Otherwise the holder of a signed
 * request could split a value at a comma without invalidating the signature, and operations would see only
 * its first part.
 */
function joinRepeatedHeaders(head: HttpHead): HttpHead {
  const names = new Set(head.names);
  if (names.size === head.names.length) return head;
  const lines = [...names].flatMap((name) => [name, head.all(name).join(',')]);
  return new HttpHead(head.method, `${head.path}?${head.query}`, lines, head.sourceIp, head.tlsVersion);
}

/** The checksums of an empty body, by the name of their parameter. */
const EMPTY_BODY_CHECKSUMS: ReadonlyMap<string, string> = new Map(
  algorithms.map((name) => [`x-amz-checksum-${name}`, newDigest(name).digest().toString('base64')]),
);

/**
 * Whether a parameter is ignored. By themselves, SDKs presign URLs with the checksum of an empty body and the
 * name of its algorithm, whatever is uploaded later.
 */
const isAddedBySdk = (name: string, value: string): boolean =>
  name === 'x-amz-sdk-checksum-algorithm' || EMPTY_BODY_CHECKSUMS.get(name) === value;

/**
 * Adds the `x-amz-...` parameters and the conditional parameters (such as `if-match`) as headers, because a
 * presigned URL may carry headers in its query. Operations and policies see only the result. A condition in
 * the query replaces the header of its name: that header need not be signed, so the holder of a URL could
 * otherwise choose another condition.
 */
function withQueryHeaders(head: HttpHead, query: RequestTarget['query']): HttpHead {
  const moved = [...query].filter(([name, value]) =>
    name.startsWith('x-amz-')
      ? !isAddedBySdk(name, value) && head.get(name) === undefined
      : QUERY_CONDITIONS.includes(name),
  );
  if (moved.length === 0) return head;
  const replaced = QUERY_CONDITIONS.filter((name) => query.has(name));
  const kept = head.names.flatMap((name, i) => (replaced.includes(name) ? [] : [name, head.values[i] ?? '']));
  const lines = [...kept, ...moved.flatMap(headerLine)];
  return new HttpHead(head.method, `${head.path}?${head.query}`, lines, head.sourceIp, head.tlsVersion);
}

/**
 * Converts a parameter or form field into a header. Throws InvalidArgument for characters that a header
 * cannot contain, which prevents header injection when metadata is returned.
 */
export function headerLine([name, value]: readonly [string, string]): readonly [string, string] {
  const bytes = Buffer.from(value).toString('latin1');
  if (!HEADER_NAME.test(name) || !isHeaderValue(bytes))
    throw invalidArgument('The parameter has characters that a header cannot have.', name, value);
  return [name, bytes];
}

const HEADER_NAME = /^[a-z0-9!#$%&'*+.^_`|~-]+$/i;

/**
 * Parses a count, which defaults to `max` and is capped at it. Throws InvalidArgument outside 0 to 2^31 - 1.
 */
export function countParameter(request: RequestTarget, name: string, max: number): number {
  const text = request.query.get(name);
  if (text === undefined || text === '') return max;
  if (!/^[0-9]{1,10}$/.test(text) || Number(text) > 2 ** 31 - 1)
    throw invalidArgument(`Argument ${name} must be an integer between 0 and 2147483647`, name, text);
  return Math.min(Number(text), max);
}

/** Whether a value from the query can be a header value. */
export const isHeaderValue = (value: string): boolean => /^[\t\x20-\x7e\x80-\xff]*$/.test(value);
