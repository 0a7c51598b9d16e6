/**
 * Translates the source's reply into the headers of the write. Only the headers that are named here pass, so
 * a source cannot make the command ask for anything else, such as an ACL.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { statedHeaders } from '../../../base/aws/migration.ts';
import { algorithms } from '../../../server/platform/api/rest-xml/checksums.ts';
import { decodeWords, encodeWords } from '../../../server/platform/api/rest-xml/encoded-words.ts';
import type { CopyJob } from '../contract.ts';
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

/** Returns the headers that state which version a write copies, and which copy mark it expects. */
export const statedHeadersOf = (
  job: CopyJob,
  version: ListedVersion,
  after: string | undefined,
): Headers => ({
  [statedHeaders.source]: job.source,
  [statedHeaders.version]: encodeURIComponent(nameOf(version)),
  [statedHeaders.date]: new Date(version.date).toISOString(),
  ...(after !== undefined && { [statedHeaders.after]: encodeURIComponent(after) }),
  ...(job.isSourceLockholm && version.exposures && { [statedHeaders.exposures]: version.exposures }),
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
 * Returns the headers that make the server return the user metadata as the source did.
 *
 * The server decodes encoded words (RFC 2047) when it stores a value, and encodes bytes outside ASCII when it
 * returns one. A value that this would change is wrapped in one more encoded word, and so stored literally.
 * Metadata that is too large for that can only have been encoded by the source, and is stored decoded.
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

/** A version that the source does not encrypt gets the bucket's default. None gets a weaker encryption. */
function encryptionHeadersOf(job: CopyJob, reply: IncomingHttpHeaders): Headers {
  if (reply[`${SSE}-customer-algorithm`] !== undefined) throw new Obstacle('customer-key');
  const algorithm = reply[SSE];
  if (algorithm === undefined) return {};
  if (algorithm === 'AES256') return { [SSE]: algorithm };
  const key = reply[KEY_ID] === undefined ? 'aws/s3' : job.keyFor(String(reply[KEY_ID]));
  if (key === undefined) throw new Obstacle('key-missing');
  return {
    [SSE]: String(algorithm),
    [BUCKET_KEY]: String(reply[BUCKET_KEY] === 'true'),
    ...(key !== 'aws/s3' && { [KEY_ID]: key }),
  };
}

export const lockHeadersOf = ({ retention, isHeld }: VersionLock): Headers => ({
  ...(retention && { [LOCK_MODE]: retention.mode, [LOCK_UNTIL]: new Date(retention.until).toISOString() }),
  ...(isHeld && { [LEGAL_HOLD]: 'ON' }),
});

/** Returns the causes to list for properties of a version that its copy lacks. */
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

/** Returns the source's checksum of the whole content. The checksum of a list of parts is not one. */
export function checksumOf(reply: IncomingHttpHeaders) {
  const type = reply['x-amz-checksum-type'] ?? (reply.etag?.includes('-') ? 'COMPOSITE' : 'FULL_OBJECT');
  const algorithm = algorithms.find((name) => reply[`x-amz-checksum-${name}`] !== undefined);
  if (algorithm === undefined || type !== 'FULL_OBJECT') return undefined;
  const value = String(reply[`x-amz-checksum-${algorithm}`]);
  // MinIO gives the copy of a multipart object a plain ETag, but keeps its checksum, which ends in
  // `-<parts>`.
  return value.includes('-') ? undefined : { algorithm, value };
}

/**
 * Returns a header with the source's own digest of the content, if it has one. The server then verifies the
 * whole way before it commits, which matters because a locked version cannot be taken back.
 */
export function digestHeaderOf(reply: IncomingHttpHeaders): Headers | undefined {
  const checksum = checksumOf(reply);
  if (checksum !== undefined) return { [`x-amz-checksum-${checksum.algorithm}`]: checksum.value };
  // Under a KMS key, an ETag looks like an MD5 but is not one.
  const md5 = (reply[SSE] ?? 'AES256') === 'AES256' && /^"?([0-9a-f]{32})"?$/.exec(reply.etag ?? '')?.[1];
  return md5 ? { 'content-md5': Buffer.from(md5, 'hex').toString('base64') } : undefined;
}
