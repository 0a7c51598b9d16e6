/**
 * Headers that clients send but that can safely be ignored. The list comes from AWS's model of the S3 API and
 * from captured requests, which test/s3/clients.system.test.ts replays. All other unsupported
 * headers are refused.
 */

import type { SupportedHeaders } from '../dependencies.ts';
import type { S3Operation } from '../operation.ts';

interface IgnoredHeaders {
  /** The methods for which the headers are ignored. Defaults to all. */
  readonly methods?: readonly string[];
  /** Set if copy operations must not ignore the headers. */
  readonly exceptCopies?: true;
  readonly headers: SupportedHeaders;
}

const table: readonly IgnoredHeaders[] = [
  {
    headers: {
      // Sent by the AWS SDK for C++, and therefore by Apache Arrow.
      'x-amz-api-version': ['2006-03-01'],
      // Sent by AWS SDKs in browsers.
      'x-amz-user-agent': 'any',
      // This header matters only for Requester Pays buckets, which are not supported.
      'x-amz-request-payer': ['requester'],
      // Objects are never archived, so none has a restore status.
      'x-amz-optional-object-attributes': ['RestoreStatus'],
      // There are no annotations to copy, no notification targets to validate, and no other bucket
      // namespaces.
      'x-amz-object-annotation-directive': ['COPY', 'EXCLUDE'],
      'x-amz-skip-destination-validation': ['true', 'false'],
      'x-amz-bucket-namespace': ['global'],
    },
  },
  {
    methods: ['GET', 'HEAD', 'DELETE'],
    headers: {
      // The AWS SDK for Java 2 sends checksum headers even with requests that have no body.
      'x-amz-te': ['append-md5'],
      'x-amz-checksum-': 'any',
      'x-amz-sdk-checksum-algorithm': 'any',
    },
  },
  // Velero sends an empty tag set.
  { methods: ['PUT', 'POST'], headers: { 'x-amz-tagging': [''] } },
  // Sent by s3fs-fuse, s3cmd and the AWS CRT client when they copy a large object with a multipart upload.
  { exceptCopies: true, headers: { 'x-amz-metadata-directive': 'any', 'x-amz-tagging-directive': 'any' } },
  {
    methods: ['GET', 'POST', 'DELETE'],
    headers: { 'x-amz-copy-source-': 'any', 'x-amz-source-expected-bucket-owner': 'any' },
  },
];

/** Whether the operation can safely ignore this header with this value. */
export const isIgnored = (
  { method, copies }: Pick<S3Operation, 'method' | 'copies'>,
  name: string,
  value: string,
): boolean =>
  table.some(
    ({ methods, exceptCopies, headers }) =>
      (methods?.includes(method) ?? true) && !(exceptCopies && copies) && isSupported(headers, name, value),
  );

/** Whether `headers` allows the name and value. Values are compared case-insensitively, as on S3. */
export function isSupported(headers: SupportedHeaders, name: string, value: string): boolean {
  const family = Object.keys(headers).find((each) => each.endsWith('-') && name.startsWith(each));
  const values = headers[name] ?? (family === undefined ? undefined : headers[family]);
  if (values === undefined || values === 'any') return values === 'any';
  return values.some((each) => each.toLowerCase() === value.toLowerCase());
}

/**
 * The GET and HEAD parameters that have a meaning in S3's service model. They are refused unless the
 * operation supports them. S3 ignores all other parameters, such as those that browsers and caches add.
 */
export const readParameters: ReadonlySet<string> = new Set([
  ...['abac', 'accelerate', 'acl', 'analytics', 'annotation', 'annotation-prefix', 'annotationName'],
  ...['attributes', 'bucket-region', 'continuation-token', 'cors', 'default-storage-class', 'delimiter'],
  ...['encoding-type', 'encryption', 'fetch-owner', 'id', 'intelligent-tiering', 'inventory', 'key-marker'],
  ...['legal-hold', 'lifecycle', 'list-type', 'location', 'logging', 'marker', 'max-annotation-results'],
  ...[
    'max-buckets',
    'max-directory-buckets',
    'max-keys',
    'max-parts',
    'max-uploads',
    'metadataConfiguration',
  ],
  ...['metadataTable', 'metrics', 'notification', 'object-lock', 'ownershipControls', 'part', 'partNumber'],
  ...['part-number-marker', 'policy', 'policyStatus', 'prefix', 'publicAccessBlock', 'replication'],
  ...[
    'requestPayment',
    'response-cache-control',
    'response-content-disposition',
    'response-content-encoding',
  ],
  ...['response-content-language', 'response-content-type', 'response-expires', 'retention', 'session'],
  ...['start-after', 'tagging', 'torrent', 'uploadId', 'upload-id-marker', 'uploads', 'versionId'],
  ...['version-id-marker', 'versioning', 'versions', 'website'],
]);
