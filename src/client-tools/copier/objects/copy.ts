/**
 * Mirrors the versions and delete markers of a bucket from the source to the destination. Several object keys
 * are copied in parallel, and the versions of each key are copied oldest first.
 *
 * In a key's plan, `there` lists its versions at the source, and `here` those at the destination. The
 * destination keeps a *copy mark* for each object key, which records the newest version that was copied.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { retryWhilePaused } from '../../../base/aws/backup-pause.ts';
import { FairQueue } from '../../../base/scheduling/fair-queue.ts';
import type { CopyJob, Totals } from '../contract.ts';
import { type Headers, type OpenJob, withConnections } from './connection.ts';
import { Deletions, rewindMark } from './deletions.ts';
import { DetailComparison } from './detail-comparison.ts';
import { addressOf, type VersionAddress, VersionDetails } from './details.ts';
import { Download } from './download.ts';
import { Obstacle, RequestError, reportCause, reportError } from './errors.ts';
import { forEachKey } from './for-each-key.ts';
import {
  digestHeaderOf,
  KEY_ID,
  lockHeadersOf,
  lossesOf,
  objectHeadersOf,
  sourceHeadersOf,
} from './headers.ts';
import { type ListedVersion, NULL_VERSION, nameOf } from './page.ts';
import { type KeyPlan, replanKey } from './plan.ts';
import { CiphertextScan } from './scanning.ts';
import { addToTotals, emptyTotals } from './survey.ts';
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
/**
 * How many large versions are copied at once. This limits memory use, because the scan for KMS ciphertexts
 * may need the whole content of each version.
 */
const PARALLEL_LARGE_VERSIONS = 8;

/**
 * Deletes the copies of versions that the source has deleted, copies the missing versions, and returns the
 * totals. If a version fails, it is reported, and the later versions of its key wait for another run. Rejects
 * only if the whole run must stop: with Failure, or with the reason of the job's signal.
 */
export const copyBucket = (
  job: CopyJob,
  sizes: UploadSizes = UPLOAD_SIZES,
): Promise<Totals & { readonly deleted: number }> =>
  withConnections(job, async (open) => {
    const copy = await BucketCopy.open(open, sizes).catch((error: unknown) => reportError(job, error));
    const deletions = new Deletions(open);
    if (copy !== undefined) await forEachKey(open, (plan) => copy.mirrorKey(plan, deletions));
    return { ...(copy?.totals ?? emptyTotals()), deleted: deletions.count };
  });

/** What a BucketCopy sets up once for its bucket. */
interface Setting {
  readonly sizes: UploadSizes;
  /** Reads tags and locks at the source. */
  readonly details: VersionDetails;
  /** Updates the encryption, tags and locks of earlier copies. */
  readonly review: DetailComparison;
  /** Looks for KMS ciphertexts in the content. */
  readonly scanning: CiphertextScan | undefined;
  /** Whether the destination's bucket has versioning enabled. */
  readonly keepsVersions: boolean;
}

/** Copies versions into one destination bucket, with their metadata, tags and locks. */
export class BucketCopy {
  readonly totals = emptyTotals();
  readonly #job: OpenJob;
  readonly #setting: Setting;
  readonly #large = new FairQueue(PARALLEL_LARGE_VERSIONS);

  private constructor(job: OpenJob, setting: Setting) {
    this.#job = job;
    this.#setting = setting;
  }

  static async open(job: OpenJob, sizes = UPLOAD_SIZES): Promise<BucketCopy> {
    const versioning = await job.destination.fetch({ method: 'GET', query: { versioning: '' } });
    return new BucketCopy(job, {
      sizes,
      details: await VersionDetails.open(job.origin),
      review: await DetailComparison.open(job),
      scanning: job.scanner && (await CiphertextScan.open(job, job.scanner)),
      keepsVersions: versioning.includes('<Status>Enabled<'),
    });
  }

  get keepsVersions(): boolean {
    return this.#setting.keepsVersions;
  }

  async mirrorKey(first: KeyPlan, deletions: Deletions): Promise<void> {
    const job = this.#job;
    const report = (error: unknown) => reportError(job, error, first.key);
    // Skip a key that exists only at the destination. The later comparison reports it.
    if (first.isChangedHere && first.there.length === 0) return;
    if (first.isChangedHere) throw new Obstacle('changed-here');
    const { scanning, review, details } = this.#setting;
    await deletions.deleteObsolete(first);
    if (first.needsRewind) await rewindMark(job, first.key);
    const deleted = new Set(first.obsolete);
    await scanning?.rescan({ ...first, here: first.here.filter((each) => !deleted.has(each)) }).catch(report);
    await review.updateCopies(first, details).catch(report);
    for (let plan = first; ; ) {
      try {
        return await this.#copyPending(plan);
      } catch (error) {
        if (!isSuperseded(error)) throw error;
        const next = await replanKey(job, plan.key);
        if (next.after === plan.after) throw error;
        plan = next;
      }
    }
  }

  async #copyPending(plan: KeyPlan): Promise<void> {
    const { key, there, pending, isChangedHere } = plan;
    if (pending.length > 0 && isChangedHere) throw new Obstacle('changed-here');
    let { after } = plan;
    for (const version of pending) {
      const stated = sourceHeadersOf(this.#job, version, after);
      const address = addressOf(key, version, version === there[0]);
      const reply = await this.copyVersion(address, version, stated);
      after = nameOf(version);
      addToTotals(this.totals, version);
      const id = String(reply['x-amz-version-id'] ?? NULL_VERSION);
      this.#job.onCopied({ key, sourceVersion: version.id, version: id, bytes: version.size ?? 0 });
      if (version.size !== undefined) await this.#setting.review.checkAcl(address);
    }
  }

  /**
   * Copies one version or delete marker, and returns the headers of the destination's response.
   * @param stated Headers that identify the source version, for the request that commits the copy.
   * @param more Extra headers for the request that begins the copy.
   */
  async copyVersion(
    address: VersionAddress,
    version: ListedVersion,
    stated: Headers,
    more: Headers = {},
  ): Promise<IncomingHttpHeaders> {
    if (version.id !== NULL_VERSION && !this.#setting.keepsVersions) throw new Obstacle('not-versioned');
    const job = this.#job;
    const { size } = version;
    const marker = { method: 'DELETE', key: address.key, headers: stated } as const;
    if (size === undefined) return job.destination.retry(async () => (await write(job, marker)).headers);
    const attempt = () => this.#copyContent(address, nameOf(version), size, stated, more);
    const copy = () => retryWhilePaused(() => job.destination.retry(attempt), job);
    return size <= SMALL_BYTES ? copy() : this.#large.run('', copy);
  }

  async #copyContent(address: VersionAddress, name: string, size: number, stated: Headers, more: Headers) {
    const job = this.#job;
    const { scanning, sizes } = this.#setting;
    const { key } = address;
    const download = await Download.open(job.origin, address, size, { 'x-amz-checksum-mode': 'ENABLED' });
    try {
      const reply = download.headers;
      const described = { ...(await this.#describe(address, reply)), ...more };
      await scanning?.scan(key, name, download);
      let written: IncomingHttpHeaders;
      if (size > sizes.maxPutBytes) {
        download.close();
        written = await uploadInParts(job, {
          address,
          size,
          partBytes: sizes.partBytes,
          reply,
          described,
          stated,
        });
      } else {
        const payload = await payloadOf(download, digestHeaderOf(reply));
        const headers = { ...described, ...stated, ...payload.headers };
        written = (await write(job, { method: 'PUT', key, headers, body: payload.body })).headers;
      }
      for (const loss of lossesOf(reply)) reportCause(job, loss, key);
      return written;
    } finally {
      download.close();
    }
  }

  async #describe(address: VersionAddress, reply: IncomingHttpHeaders): Promise<Headers> {
    const { details } = this.#setting;
    // Refuse the version if another has replaced the listed `null` version. The ETag can be the same,
    // although the tags or locks differ.
    if (address.query.versionId === undefined && (reply['x-amz-version-id'] ?? NULL_VERSION) !== NULL_VERSION)
      throw new Obstacle('changed-at-source');
    const headers = objectHeadersOf(this.#job, reply);
    const keyArn = headers[KEY_ID];
    if (keyArn !== undefined) await this.#job.onKeyUsed?.(keyArn);
    const tags = await details.readTags(address, reply);
    const lock = await details.readLock(address, reply);
    return { ...headers, ...lockHeadersOf(lock), ...(tags && { 'x-amz-tagging': tags }) };
  }
}

/**
 * Whether a write was refused because the copy mark has changed. Either another run has copied a version, or
 * the response to an earlier write was lost.
 */
export const isSuperseded = (error: unknown): boolean =>
  error instanceof RequestError && error.side === 'destination' && error.code === 'SourceVersionExists';
