/** Headers that are stored with an object and returned when it is read (S3 user guide, "Object metadata"). */

import type { HttpHead } from '@lockholm/base/net/http-head';
import { decodeWords, encodeWords } from '@lockholm/platform/api/rest-xml/encoded-words';
import type { ObjectMetadata } from '../../envelope/bucket-key.ts';
import { invalidArgument, metadataTooLarge } from '../../errors.ts';
import { parseTagHeader, TAGGING } from '../../model/tags.ts';
import { isHeaderValue, type S3Request } from './request.ts';

/** The standard HTTP headers that are stored. The names are capitalised as in responses. */
const kept = [
  'Content-Type',
  'Cache-Control',
  'Content-Disposition',
  'Content-Encoding',
  'Content-Language',
  'Expires',
] as const;
/** Whether the lowercase name is a standard HTTP header that is stored with the object. */
export const isKeptHeader = (name: string): boolean => kept.some((each) => each.toLowerCase() === name);
const META = 'x-amz-meta-';
const METADATA_BYTES = 2048;
const DEFAULT_TYPE = 'binary/octet-stream';

export type KeptHeaders = Pick<ObjectMetadata, 'headers' | 'metadata' | 'storageClass' | 'tags'>;

/** The storage classes whose objects can be read without a restore. */
export const storageClasses = [
  'STANDARD',
  'REDUCED_REDUNDANCY',
  'STANDARD_IA',
  'ONEZONE_IA',
  'INTELLIGENT_TIERING',
  'GLACIER_IR',
];

/** Converts a supported value of `x-amz-storage-class` to object metadata. STANDARD is not stored. */
export function keptStorageClass(header = 'STANDARD'): Pick<ObjectMetadata, 'storageClass'> {
  const storageClass = header.toUpperCase();
  return storageClass === 'STANDARD' ? {} : { storageClass };
}

export const storageClassOf = ({ storageClass = 'STANDARD' }: KeptHeaders): string => storageClass;

/**
 * Extracts the headers, user metadata and tags to store. Throws ServiceError for oversized metadata or
 * invalid tags.
 */
export function keptHeaders(head: HttpHead): KeptHeaders {
  const headers: Record<string, string> = {};
  for (const name of kept.map((each) => each.toLowerCase())) {
    const value = head.get(name);
    const clean = name === 'content-encoding' && value !== undefined ? withoutChunked(value) : value;
    if (clean !== undefined && clean !== '') headers[name] = clean;
  }
  headers['content-type'] ??= DEFAULT_TYPE;
  const tags = parseTagHeader(head.get(TAGGING));
  return {
    headers,
    metadata: metadataOf(head),
    ...keptStorageClass(head.get('x-amz-storage-class')),
    ...(tags && { tags }),
  };
}

/** Removes `aws-chunked` from Content-Encoding. It describes only the transfer, so it is not stored. */
const withoutChunked = (encoding: string): string =>
  CHUNKED.test(encoding)
    ? encoding
        .split(',')
        .map((each) => each.trim())
        .filter((each) => !CHUNKED.test(each))
        .join(', ')
    : encoding;
const CHUNKED = /\baws-chunked\b/i;

function metadataOf(head: HttpHead): Record<string, string> {
  const metadata: Record<string, string> = {};
  let size = 0;
  for (const [i, name] of head.names.entries()) {
    if (!name.startsWith(META)) continue;
    const own = name.slice(META.length);
    const value = decodeWords(head.values[i] ?? '');
    metadata[own] = value;
    size += own.length + value.length;
  }
  if (size > METADATA_BYTES) throw metadataTooLarge();
  return metadata;
}

/** Returns the `x-amz-meta-...` response headers, as alternating names and values. */
export const metadataReply = ({ metadata }: KeptHeaders): readonly string[] =>
  Object.entries(metadata).flatMap(([name, value]) => [META + name, encodeWords(value)]);

const overrides = kept.map((name) => [name, `response-${name.toLowerCase()}`] as const);
export const overrideParameters = overrides.map(([, parameter]) => parameter);

/** Returns the stored headers, overridden by any `response-...` parameters. Throws InvalidArgument. */
export function contentReply(
  { headers }: KeptHeaders,
  { query }: Pick<S3Request, 'query'>,
): readonly string[] {
  return overrides.flatMap(([name, parameter]) => {
    const wanted = query.get(parameter);
    if (wanted !== undefined && !isHeaderValue(wanted))
      throw invalidArgument('Header value cannot be represented using ISO-8859-1.', parameter, wanted);
    const value = wanted ?? headers[name.toLowerCase()];
    return value === undefined ? [] : [name, value];
  });
}
