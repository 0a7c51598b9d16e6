/** Copies single versions and delete markers from the source to the destination. */
import type { IncomingHttpHeaders } from 'node:http';
import { retryWhilePaused } from '@lockholm/base/aws/backup-pause';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import type { Headers, OpenJob } from './connection.ts';
import { type VersionAddress, VersionDetails, type VersionLock } from './details.ts';
import { Download } from './download.ts';
import { Obstacle, RequestError } from './errors.ts';
import {
  crcOf,
  digestHeaderOf,
  lockHeadersOf,
  objectHeadersOf,
  requireCopyable,
  WITH_CHECKSUM,
} from './headers.ts';
import { type ListedVersion, NULL_VERSION } from './page.ts';
import { payloadOf, SMALL_BYTES, uploadInParts, write } from './upload.ts';

export interface UploadSizes {
  /** A version with more bytes than this is uploaded in parts of `partBytes`. */
  readonly maxPutBytes: number;
  readonly partBytes: number;
}

/**
 * The default sizes. A single PUT is used up to S3's limit, because that preserves the ETag of a version that
 * was written with a single PUT.
 */
const UPLOAD_SIZES: UploadSizes = { maxPutBytes: 5 * 1024 ** 3, partBytes: 128 * 1024 ** 2 };
/** How many large versions are copied at once. */
const PARALLEL_LARGE_VERSIONS = 8;

/**
 * Whether the copy of a version is verified with a digest from the source. `reply` has the headers of a
 * request with WITH_CHECKSUM. Any other copy is verified only with a checksum of the bytes that arrived here.
 */
export const hasSourceDigest = (reply: IncomingHttpHeaders, size = 0): boolean =>
  (size > UPLOAD_SIZES.maxPutBytes ? crcOf(reply) : digestHeaderOf(reply)) !== undefined;

/** The settings of the source and destination buckets, which a run reads once. */
export interface BucketSettings {
  /** Reads tags and locks at the source. */
  readonly sourceDetails: VersionDetails;
  /** Whether the destination's bucket has versioning enabled. */
  readonly keepsVersions: boolean;
}

export async function readBucketSettings({ source, destination }: OpenJob): Promise<BucketSettings> {
  const versioning = await destination.fetch({ method: 'GET', query: { versioning: '' } });
  return {
    sourceDetails: await VersionDetails.open(source),
    keepsVersions: versioning.includes('<Status>Enabled<'),
  };
}

/** The parts of a copy's requests that the caller chooses. */
interface CopyHeaders {
  /** The headers that identify the source version, for the request that commits the copy. */
  readonly stated: Headers;
  /**
   * Returns more headers for the request that begins the copy, such as its encryption. It receives the
   * original's headers and lock, and may throw Obstacle to prevent the copy.
   */
  describe(original: IncomingHttpHeaders, lock: VersionLock): Headers;
}

/** Copies versions into one destination bucket, with their metadata, tags and locks. */
export class VersionCopier {
  readonly #job: OpenJob & BucketSettings;
  readonly #sizes: UploadSizes;
  readonly #large = new FairQueue(PARALLEL_LARGE_VERSIONS);

  constructor(job: OpenJob & BucketSettings, sizes = UPLOAD_SIZES) {
    this.#job = job;
    this.#sizes = sizes;
  }

  /** Copies one version or delete marker, and returns the ID of the copy. */
  async copy(address: VersionAddress, version: ListedVersion, headers: CopyHeaders): Promise<string> {
    const job = this.#job;
    if (version.id !== NULL_VERSION && !job.keepsVersions) throw new Obstacle('not-versioned');
    const reply = await this.#write(address, version, headers);
    const id = String(reply['x-amz-version-id'] ?? NULL_VERSION);
    job.onCopied({ key: address.key, sourceVersion: version.id, version: id, bytes: version.size ?? 0 });
    return id;
  }

  #write(
    address: VersionAddress,
    { size }: ListedVersion,
    headers: CopyHeaders,
  ): Promise<IncomingHttpHeaders> {
    const job = this.#job;
    const marker = { method: 'DELETE', key: address.key, headers: headers.stated } as const;
    if (size === undefined) return job.destination.retry(async () => (await write(job, marker)).headers);
    const attempt = () => this.#copyContent(address, size, headers);
    const copy = () => retryWhilePaused(() => job.destination.retry(attempt), job);
    return size <= SMALL_BYTES ? copy() : this.#large.run('', copy);
  }

  async #copyContent(address: VersionAddress, size: number, { stated, describe }: CopyHeaders) {
    const job = this.#job;
    const { maxPutBytes, partBytes } = this.#sizes;
    const download = await Download.open(job.source, address, size, WITH_CHECKSUM);
    try {
      const reply = download.headers;
      const described = await this.#describe(address, reply, describe);
      if (size > maxPutBytes) {
        download.close();
        return await uploadInParts(job, { address, size, partBytes, reply, described, stated });
      }
      const payload = await payloadOf(download, digestHeaderOf(reply));
      const headers = { ...described, ...stated, ...payload.headers };
      return (await write(job, { method: 'PUT', key: address.key, headers, body: payload.body })).headers;
    } finally {
      download.close();
    }
  }

  async #describe(
    address: VersionAddress,
    reply: IncomingHttpHeaders,
    describe: CopyHeaders['describe'],
  ): Promise<Headers> {
    const { sourceDetails } = this.#job;
    // Refuse the version if another has replaced the listed `null` version. The ETag can be the same,
    // although the tags or locks differ.
    if (address.query.versionId === undefined && (reply['x-amz-version-id'] ?? NULL_VERSION) !== NULL_VERSION)
      throw new Obstacle('changed-at-source');
    requireCopyable(reply);
    const tags = await sourceDetails.readTagsIfAny(address, reply);
    const lock = await sourceDetails.readLock(address, reply);
    return {
      ...objectHeadersOf(reply),
      ...lockHeadersOf(lock),
      ...(tags.length > 0 && { 'x-amz-tagging': tags.join('&') }),
      ...describe(reply, lock),
    };
  }
}

/**
 * Whether a write was refused because the copy mark has changed. Either another run has copied a version, or
 * the response to an earlier write was lost.
 */
export const isSuperseded = (error: unknown): boolean =>
  error instanceof RequestError && error.side === 'destination' && error.code === 'SourceVersionExists';
