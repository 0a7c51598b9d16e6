/**
 * Deletes the copies of object versions that were deleted at the source.
 *
 * A listing can omit objects, so a copy is deleted only after a request for its original has returned
 * NoSuchKey or NoSuchVersion. The destination server checks the rest: that the version is a copy from this
 * source, that it is not locked, and that the bucket is still a mirror (not cut over).
 */
import type { IncomingHttpHeaders } from 'node:http';
import { sourceHeaders } from '../../../base/aws/migration.ts';
import type { OpenJob, ReadRequest } from './connection.ts';
import { head, lockOf } from './details.ts';
import { isDeleted, Obstacle, RequestError } from './errors.ts';
import { isMarker, type ListedVersion, NULL_VERSION } from './page.ts';
import type { KeyPlan } from './plan.ts';
import { write } from './upload.ts';

/**
 * A version ID that never exists. Deleting it only updates the *copy mark*, the destination's record of the
 * newest version that was copied for an object key.
 */
const NO_VERSION = '0'.repeat(32);

/** Performs the deletions in one bucket, up to the job's `maxDeletions`. */
export class Deletions {
  /** The number of versions and delete markers that were deleted. */
  count = 0;
  readonly #job: OpenJob;
  #allowed: number;

  constructor(job: OpenJob) {
    this.#job = job;
    this.#allowed = job.maxDeletions ?? 0;
  }

  /**
   * Deletes the obsolete copies of an object. Rejects with Obstacle or RequestError if a copy cannot be
   * deleted.
   */
  async deleteObsolete(plan: KeyPlan): Promise<void> {
    for (const copy of plan.obsolete) {
      if (this.#allowed-- <= 0) throw new Obstacle('deletion-waits');
      if (!(await isDeletedAtSource(this.#job, plan, copy))) throw new Obstacle('unlisted');
      await deleteCopy(this.#job, plan.key, copy).catch(async (error: unknown) => {
        throw (await this.#isLocked(plan.key, copy, error)) ? new Obstacle('locked-here') : error;
      });
      this.count++;
    }
  }

  async #isLocked(key: string, copy: ListedVersion, error: unknown): Promise<boolean> {
    if (!(error instanceof RequestError && error.status === 403) || isMarker(copy)) return false;
    const lock = lockOf(await head(this.#job.destination, { key, query: { versionId: copy.id } }));
    return lock.isHeld || lock.retention !== undefined;
  }
}

/**
 * Moves the copy mark of a key to its newest remaining copy. Rejects if the key's copies are from another
 * source, or if applications already use the bucket.
 */
export const rewindMark = (job: OpenJob, key: string): Promise<unknown> =>
  deleteCopy(job, key, { id: NO_VERSION, sourceName: NO_VERSION, date: 0 });

function deleteCopy(job: OpenJob, key: string, copy: Pick<ListedVersion, 'id' | 'sourceName' | 'date'>) {
  const headers = {
    [sourceHeaders.source]: job.source,
    [sourceHeaders.version]: encodeURIComponent(copy.sourceName ?? ''),
    [sourceHeaders.date]: new Date(copy.date).toISOString(),
  };
  const request = { method: 'DELETE', key, query: { versionId: copy.id }, headers } as const;
  return job.destination.retry(() => write(job, request));
}

async function isDeletedAtSource(job: OpenJob, plan: KeyPlan, { sourceName = '' }: ListedVersion) {
  const isNull = sourceName.startsWith(`${NULL_VERSION}:`);
  try {
    if (isNull) return isReplacement(await headNullVersion(job, plan.key), plan);
    await head(job.origin, { key: plan.key, query: { versionId: sourceName } });
    return false;
  } catch (error) {
    if (!(error instanceof RequestError) || ![404, 405].includes(error.status)) throw error;
    // If a key has no versions at all, confirm that with a request without an id, which every store supports.
    const query = isNull && plan.there.length === 0 ? {} : { versionId: isNull ? NULL_VERSION : sourceName };
    if (error.status === 404) return isMissing(job, { key: plan.key, query });
    // S3 answers 405 for a delete marker, which may have replaced a `null` version.
    const listed = plan.there.find(({ id }) => id === NULL_VERSION);
    return isNull && listed !== undefined && isMarker(listed);
  }
}

/**
 * Confirms a 404 with a GET request, because a reply to HEAD has no error code. A missing bucket also
 * gives a 404, and then this rejects with RequestError.
 */
async function isMissing({ origin }: OpenJob, address: Omit<ReadRequest, 'method'>): Promise<boolean> {
  try {
    (await origin.retry(() => origin.open({ method: 'GET', ...address }))).destroy();
    return false;
  } catch (error) {
    if (isDeleted(error)) return true;
    throw error;
  }
}

/**
 * Returns the headers of a key's `null` version. If the store rejects `versionId`, as unversioned stores do,
 * it retries without it.
 */
const headNullVersion = ({ origin }: OpenJob, key: string) =>
  head(origin, { key, query: { versionId: NULL_VERSION } }).catch((error: unknown) => {
    if (error instanceof RequestError && [400, 501].includes(error.status)) return head(origin, { key });
    throw error;
  });

/**
 * Whether an overwrite has replaced the copied `null` version. The id stays `null`, so the evidence is that
 * the source returns the ETag of the version that it now lists.
 */
const isReplacement = ({ etag }: IncomingHttpHeaders, { there }: KeyPlan): boolean =>
  etag !== undefined && there.some((version) => version.id === NULL_VERSION && version.etag === etag);
