/** Request parsing and response headers shared by GetObject and HeadObject. */

import type { S3, SupportedHeaders } from '../../dependencies.ts';
import type { Content, Range } from '../../envelope/content.ts';
import { invalidArgument, invalidPartNumber, invalidRequest } from '../../errors.ts';
import { checksumReply } from '../../model/body-checksums.ts';
import { isUnchanged, notModified } from '../../model/conditions.ts';
import { customerKeyHeaders } from '../../model/customer-key.ts';
import { encryptionReply } from '../../model/encryption.ts';
import { parsePartNumber } from '../../model/multipart/uploads.ts';
import { lastModifiedOf, type ObjectRow, type StoredBucket } from '../../model/rows.ts';
import { type ObjectWithMetadata, partListOf } from '../../model/stored-object.ts';
import { isVersionId, type VersionRow, versionIdOf } from '../../model/versions/version-rows.ts';
import { contentReply, metadataReply, overrideParameters } from './headers.ts';
import { parseRange } from './ranges.ts';
import type { S3Request } from './request.ts';

export interface ObjectReadRequest {
  readonly request: S3Request;
  /** The number of the part, if the request asks for a single part. */
  readonly part: number | undefined;
  readonly wantsChecksum: boolean;
  readonly version: string | undefined;
  /** Returns the checksum headers, if they were requested and a checksum is stored for exactly this range. */
  checksumReply(content: Content, range: Range): readonly string[];
}

export const objectReadHeaders: SupportedHeaders = {
  'x-amz-checksum-mode': ['ENABLED'],
  ...customerKeyHeaders,
};
export const objectReadParameters = [...overrideParameters, 'versionId', 'partNumber'];
const OK = 200;

/** Parses a read. Throws InvalidArgument, or InvalidRequest if it has both a range and a part number. */
export function parseObjectRead(request: S3Request): ObjectReadRequest {
  const wantsChecksum = request.head.get('x-amz-checksum-mode') !== undefined;
  const part = request.query.get('partNumber');
  if (part !== undefined && request.head.get('range') !== undefined)
    throw invalidRequest('Cannot specify both Range header and partNumber query parameter');
  return {
    request,
    part: part === undefined ? undefined : parsePartNumber(part),
    wantsChecksum,
    version: requestedVersion(request),
    checksumReply(content, range) {
      if (!wantsChecksum) return [];
      const { size, checksum: ofAll } = content.manifest;
      const ofPart = part === undefined ? undefined : content.partChecksum?.(range);
      const checksum = ofPart ?? (range.start === 0 && range.end === size ? ofAll : undefined);
      return checksum === undefined ? [] : checksumReply(checksum);
    },
  };
}

/** Returns the `versionId` parameter, if any. Throws InvalidArgument if it is malformed. */
export function requestedVersion({ query }: Pick<S3Request, 'query'>): string | undefined {
  const version = query.get('versionId');
  return version === undefined ? undefined : parseVersionId(version, 'versionId');
}

/** Returns the id if it is well-formed. Otherwise throws InvalidArgument for the argument `name`. */
export function parseVersionId(version: string, name: string): string {
  if (!isVersionId(version)) throw invalidArgument('Invalid version id specified', name, version);
  return version;
}

/** Returns the version id header for an upload. S3 omits it while versioning is suspended. */
export const putVersionReply = (row: ObjectRow): readonly string[] =>
  row.version === undefined ? [] : ['x-amz-version-id', row.version];

/** Returns the version id header, if versioning was ever enabled for the bucket. */
export const versionReply = (bucket: StoredBucket, row: Pick<VersionRow, 'version'>): readonly string[] =>
  bucket.value.versioning === undefined ? [] : ['x-amz-version-id', versionIdOf(row)];

/**
 * Returns the byte range of the requested part, or throws InvalidPartNumber. An object that was not uploaded
 * in parts counts as part 1; if that object is empty, the result is undefined.
 */
export async function rangeOfPart(
  { part }: ObjectReadRequest,
  bucket: StoredBucket,
  key: string,
  { row }: ObjectWithMetadata,
  s3: S3,
): Promise<Range | undefined> {
  if (part === undefined) return undefined;
  const { size, parts } = row.value;
  if (parts === undefined) {
    if (part > 1) throw invalidPartNumber(part, 1);
    return size === 0 ? undefined : { start: 0, end: size };
  }
  let start = 0;
  for (const listed of (await partListOf(bucket, key, row, s3)).parts) {
    if (listed.number === part) return { start, end: start + listed.size };
    start += listed.size;
  }
  throw invalidPartNumber(part, parts.count);
}

export interface ObjectReply {
  readonly status: number;
  readonly headers: readonly string[];
  readonly range: Range;
}

/**
 * Returns the status, headers and byte range of the response. `part` is the range of the requested part, if
 * any. Throws PreconditionFailed, InvalidRange or InvalidArgument.
 */
export function objectReply(
  { request }: ObjectReadRequest,
  bucket: StoredBucket,
  { row, head: about }: ObjectWithMetadata,
  now: number,
  part?: Range,
): ObjectReply {
  const { head } = request;
  const { size } = row.value;
  const modified = lastModifiedOf(row.value);
  const { etag } = about;
  // The headers that a 304 response has too.
  const tags = [
    'Last-Modified',
    new Date(modified).toUTCString(),
    'ETag',
    `"${etag}"`,
    ...versionReply(bucket, row.value),
  ];
  const whole = { start: 0, end: size };
  if (notModified(head, { etag, modified }, now)) return { status: 304, headers: tags, range: whole };
  const asked = isUnchanged(head, { etag, modified }) ? parseRange(head.get('range'), size) : undefined;
  const range = part ?? asked;
  const headers = [
    ...tags,
    'Accept-Ranges',
    'bytes',
    ...contentReply(about, request),
    ...metadataReply(about),
    ...(about.storageClass === undefined ? [] : ['x-amz-storage-class', about.storageClass]),
    ...encryptionReply(row.value),
    ...(part && row.value.parts ? ['x-amz-mp-parts-count', String(row.value.parts.count)] : []),
  ];
  if (range === undefined) return { status: OK, headers, range: whole };
  headers.push('Content-Range', `bytes ${range.start}-${range.end - 1}/${size}`);
  return { status: 206, headers, range };
}
