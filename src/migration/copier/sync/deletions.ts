/**
 * Deletes the copies of object versions that were deleted at the source.
 *
 * A listing can omit objects, so a copy is deleted only after a request for its original has returned
 * NoSuchKey or NoSuchVersion. The destination server checks the rest: that the version is a copy from this
 * source bucket, and that it is not locked.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { OpenJob, ReadRequest } from '../objects/connection.ts';
import { head } from '../objects/details.ts';
import { isDeleted, Obstacle, RequestError } from '../objects/errors.ts';
import { isMarker, type ListedVersion, NULL_VERSION } from '../objects/page.ts';
import { write } from '../objects/upload.ts';
import { type OpenSyncJob, sourceHeadersOf } from './job.ts';
import type { KeyPlan } from './plan.ts';

/**
 * A version ID that never exists. Deleting it only updates the *copy mark*, the destination's record of the
 * newest version that was copied for an object key.
 */
const NO_VERSION = '0'.repeat(32);

/** Deletes an obsolete copy. Rejects with Obstacle or RequestError if it cannot be deleted. */
export async function deleteObsolete(job: OpenSyncJob, plan: KeyPlan, copy: ListedVersion): Promise<void> {
  if (!(await isDeletedAtSource(job, plan, copy))) throw new Obstacle('unlisted');
  await deleteCopy(job, plan, copy).catch(async (error: unknown) => {
    const isRefused = error instanceof RequestError && error.status === 403;
    throw isRefused && (await isLocked(job, plan.key, copy)) ? new Obstacle('locked-here') : error;
  });
}

async function isLocked(job: OpenSyncJob, key: string, copy: ListedVersion): Promise<boolean> {
  if (isMarker(copy)) return false;
  const address = { key, query: { versionId: copy.id }, headers: {} };
  const lock = await job.destinationDetails.readLock(address, await head(job.destination, address));
  return lock.isHeld || lock.retention !== undefined;
}

/** Moves the copy mark of a key to its newest remaining copy, or removes the mark if no version remains. */
export const rewindMark = (job: OpenSyncJob, plan: KeyPlan): Promise<unknown> =>
  deleteCopy(job, plan, { id: NO_VERSION, sourceName: NO_VERSION, date: 0 });

function deleteCopy(
  job: OpenSyncJob,
  plan: KeyPlan,
  copy: Pick<ListedVersion, 'id' | 'sourceName' | 'date'>,
) {
  const headers = sourceHeadersOf(job, plan, copy.sourceName ?? '', copy.date);
  const request = { method: 'DELETE', key: plan.key, query: { versionId: copy.id }, headers } as const;
  return job.destination.retry(() => write(job, request));
}

async function isDeletedAtSource(job: OpenJob, plan: KeyPlan, { sourceName = '' }: ListedVersion) {
  const isNull = sourceName.startsWith(`${NULL_VERSION}:`);
  try {
    if (isNull) return isReplacement(await headNullVersion(job, plan.key), plan);
    await head(job.source, { key: plan.key, query: { versionId: sourceName } });
    return false;
  } catch (error) {
    if (!(error instanceof RequestError) || ![404, 405].includes(error.status)) throw error;
    // If a key has no versions at all, confirm that with a request without an id, which every store supports.
    const query =
      isNull && plan.sourceVersions.length === 0 ? {} : { versionId: isNull ? NULL_VERSION : sourceName };
    if (error.status === 404) return isMissing(job, { key: plan.key, query });
    // S3 answers 405 for a delete marker, which may have replaced a `null` version.
    const listed = plan.sourceVersions.find(({ id }) => id === NULL_VERSION);
    return isNull && listed !== undefined && isMarker(listed);
  }
}

/**
 * Confirms a 404 with a GET request, because a reply to HEAD has no error code. A missing bucket also
 * gives a 404, and then this rejects with RequestError.
 */
async function isMissing({ source }: OpenJob, address: Omit<ReadRequest, 'method'>): Promise<boolean> {
  try {
    (await source.retry(() => source.open({ method: 'GET', ...address }))).destroy();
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
const headNullVersion = ({ source }: OpenJob, key: string) =>
  head(source, { key, query: { versionId: NULL_VERSION } }).catch((error: unknown) => {
    if (error instanceof RequestError && [400, 501].includes(error.status)) return head(source, { key });
    throw error;
  });

/**
 * Whether an overwrite has replaced the copied `null` version. The id stays `null`, so the evidence is that
 * the source returns the ETag of the version that it now lists.
 */
const isReplacement = ({ etag }: IncomingHttpHeaders, { sourceVersions }: KeyPlan): boolean =>
  etag !== undefined &&
  sourceVersions.some((version) => version.id === NULL_VERSION && version.etag === etag);
