/**
 * Translates the response headers of a source object into the request headers that write its copy. Only the
 * headers named in this file are passed on, so a hostile source cannot add others, such as an ACL.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { sourceHeaders } from '../../../base/aws/migration.ts';
import { algorithms } from '../../../server/platform/api/rest-xml/checksums.ts';
import { decodeWords, encodeWords } from '../../../server/platform/api/rest-xml/encoded-words.ts';
import type { CopyJob, IsSameKey } from '../contract.ts';
import type { Headers } from './connection.ts';
import { LEGAL_HOLD, LOCK_MODE, LOCK_UNTIL, type VersionLock } from './details.ts';
import { type Cause, Obstacle } from './errors.ts';
import { type ListedVersion, nameOf } from './page.ts';

const META = 'x-amz-meta-';
/** S3's limit for the names and decoded values of an object's user metadata. */
const MAX_METADATA_BYTES = 2048;
const SSE = 'x-amz-server-side-encryption';
export const KEY_ID = `${SSE}-aws-kms-key-id`;
const BUCKET_KEY = `${SSE}-bucket-key-enabled`;
const STORAGE_CLASS = 'x-amz-storage-class';
const CONTENT_HEADERS = [
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'content-type',
  'expires',
];
/** These classes can be read without a restore, and Lockholm accepts them. */
const STORAGE_CLASSES = [
  'STANDARD',
  'REDUCED_REDUNDANCY',
  'STANDARD_IA',
  'ONEZONE_IA',
  'INTELLIGENT_TIERING',
  'GLACIER_IR',
];

/**
 * Returns the headers that identify the source version of a write. `after` names the previous copy. The
 * server accepts the write only if that copy is still the object's newest version.
 */
export const sourceHeadersOf = (
  job: CopyJob,
  version: ListedVersion,
  after: string | undefined,
): Headers => ({
  [sourceHeaders.source]: job.source,
  [sourceHeaders.version]: encodeURIComponent(nameOf(version)),
  [sourceHeaders.date]: new Date(version.date).toISOString(),
  ...(after !== undefined && { [sourceHeaders.after]: encodeURIComponent(after) }),
  ...(job.isSourceLockholm && version.exposures && { [sourceHeaders.exposures]: version.exposures }),
});

/** Returns the headers for a version's metadata, storage class and encryption. Throws Obstacle. */
export function objectHeadersOf(job: CopyJob, reply: IncomingHttpHeaders): Headers {
  if (reply['x-amz-object-lock-event-hold'] === 'ON') throw new Obstacle('event-hold');
  const headers: Record<string, string> = { 'content-type': 'binary/octet-stream' };
  for (const [name, value] of Object.entries(reply)) {
    if (typeof value !== 'string') continue;
    if (CONTENT_HEADERS.includes(name)) headers[name] = value;
    else if (name === STORAGE_CLASS && STORAGE_CLASSES.includes(value)) headers[name] = value;
  }
  return { ...headers, ...metadataHeadersOf(reply), ...encryptionHeadersOf(job, reply) };
}

/**
 * Returns the headers that make the destination return the same user metadata as the source did.
 *
 * The destination decodes encoded words (RFC 2047) when it stores a value, and encodes non-ASCII bytes when
 * it returns the value. If that round trip would change a value, the value is wrapped in one more encoded
 * word, so that it is stored literally. Metadata over S3's size limit must have been encoded by the source,
 * and is stored decoded.
 */
function metadataHeadersOf(reply: IncomingHttpHeaders): Headers {
  const entries = Object.entries(metadataOf(reply));
  const fits = entries.flat().join('').length <= MAX_METADATA_BYTES;
  const encode = (value: string): string => {
    const encoded = encodeWords(value);
    if (encoded !== value || !fits || encodeWords(decodeWords(value)) === value) return encoded;
    return `=?UTF-8?B?${Buffer.from(value, 'latin1').toString('base64')}?=`;
  };
  return Object.fromEntries(entries.map(([name, value]) => [META + name, encode(value)]));
}

/**
 * Returns the encryption headers of a copy, whose encryption is never weaker than the original's. An
 * unencrypted version gets the bucket's default encryption.
 */
function encryptionHeadersOf(job: CopyJob, reply: IncomingHttpHeaders): Headers {
  if (reply[`${SSE}-customer-algorithm`] !== undefined) throw new Obstacle('customer-key');
  const algorithm = reply[SSE];
  if (algorithm === undefined) return {};
  if (algorithm === 'AES256') return { [SSE]: algorithm };
  const key = reply[KEY_ID] === undefined ? 'aws/s3' : job.keyFor(String(reply[KEY_ID]));
  if (key === undefined) throw new Obstacle('key-missing');
  return {
    [SSE]: String(algorithm),
    [BUCKET_KEY]: String(usesBucketKey(reply)),
    ...(key !== 'aws/s3' && { [KEY_ID]: key }),
  };
}

/**
 * Returns whether a copy has the encryption of its original, given the headers of both. The use of an S3
 * Bucket Key counts too, because it changes the encryption context that policies can test. The copy of an
 * unencrypted version may have any encryption.
 */
export function hasSameEncryption(
  original: IncomingHttpHeaders,
  copy: IncomingHttpHeaders,
  isSameKey: IsSameKey,
): boolean {
  const algorithm = original[SSE];
  if (algorithm === undefined) return true;
  if (algorithm !== copy[SSE]) return false;
  if (algorithm === 'AES256') return true;
  if (algorithm === 'aws:kms' && usesBucketKey(original) !== usesBucketKey(copy)) return false;
  return isSameKey(original[KEY_ID]?.toString(), String(copy[KEY_ID]));
}

/**
 * Returns the parameters with which UpdateObjectEncryption gives a copy the encryption of its original.
 * Throws Obstacle unless that is SSE-KMS under a migrated key.
 */
export function encryptionUpdateOf(job: CopyJob, original: IncomingHttpHeaders) {
  const { [SSE]: algorithm, [KEY_ID]: KMSKeyArn } = encryptionHeadersOf(job, original);
  if (algorithm !== 'aws:kms' || KMSKeyArn === undefined) throw new Obstacle('encryption-differs');
  return { KMSKeyArn, BucketKeyEnabled: String(usesBucketKey(original)) };
}

const usesBucketKey = (reply: IncomingHttpHeaders): boolean => reply[BUCKET_KEY] === 'true';

export const lockHeadersOf = ({ retention, isHeld }: VersionLock): Headers => ({
  ...(retention && { [LOCK_MODE]: retention.mode, [LOCK_UNTIL]: new Date(retention.until).toISOString() }),
  ...(isHeld && { [LEGAL_HOLD]: 'ON' }),
});

/** Returns the notes to report about properties of a version that its copy will lack. */
export function lossesOf(reply: IncomingHttpHeaders): readonly Cause[] {
  const isClassKept = STORAGE_CLASSES.includes(String(reply[STORAGE_CLASS] ?? 'STANDARD'));
  const isMetadataKept = !reply['x-amz-website-redirect-location'] && !reply['x-amz-missing-meta'];
  return [
    ...(isClassKept ? [] : ['storage-class' as const]),
    ...(isMetadataKept ? [] : ['metadata-dropped' as const]),
  ];
}

/** Returns the user metadata, by names without their prefix. */
export const metadataOf = (reply: IncomingHttpHeaders): Headers =>
  Object.fromEntries(
    Object.entries(reply)
      .filter(([name]) => name.startsWith(META))
      .map(([name, value]) => [name.slice(META.length), String(value)]),
  );

/** Returns the source's full-object checksum, or undefined if it has none or only a composite checksum. */
export function checksumOf(reply: IncomingHttpHeaders) {
  const type = reply['x-amz-checksum-type'] ?? (reply.etag?.includes('-') ? 'COMPOSITE' : 'FULL_OBJECT');
  const algorithm = algorithms.find((name) => reply[`x-amz-checksum-${name}`] !== undefined);
  if (algorithm === undefined || type !== 'FULL_OBJECT') return undefined;
  const value = String(reply[`x-amz-checksum-${algorithm}`]);
  // Ignore a checksum that ends in `-<parts>`. MinIO keeps such a checksum on the copy of a multipart object,
  // although it gives the copy a plain ETag.
  return value.includes('-') ? undefined : { algorithm, value };
}

/**
 * Returns a header with the source's own digest of the content, if there is one. The destination then
 * verifies the transfer end to end before it commits, which matters because a locked version cannot be
 * deleted.
 */
export function digestHeaderOf(reply: IncomingHttpHeaders): Headers | undefined {
  const checksum = checksumOf(reply);
  if (checksum !== undefined) return { [`x-amz-checksum-${checksum.algorithm}`]: checksum.value };
  // Use the ETag only if no KMS key is involved. Under a KMS key, an ETag looks like an MD5 digest but is not
  // one.
  const md5 = (reply[SSE] ?? 'AES256') === 'AES256' && /^"?([0-9a-f]{32})"?$/.exec(reply.etag ?? '')?.[1];
  return md5 ? { 'content-md5': Buffer.from(md5, 'hex').toString('base64') } : undefined;
}
