/**
 * Checks that each current object in the source's ordinary listing (ListObjectsV2) has been copied. Nothing
 * is written.
 *
 * The copy and the comparison both rely on the source's listing of versions, so neither notices an object
 * that this listing skips. The check therefore does not use that listing. It asks whether a version was
 * copied, and not whether the copy is still current, so a later change at the destination is no difference.
 */
import type { CopyMark } from '@lockholm/base/aws/shapes/lockholm';
import { head } from '../objects/details.ts';
import { RequestError, reportCause } from '../objects/errors.ts';
import { forEachPlan } from '../objects/for-each-key.ts';
import { listCurrentObjects, listDestinationKey } from '../objects/listing.ts';
import {
  isSameVersion,
  type ListedVersion,
  NULL_VERSION,
  nameOf,
  type ReturnedStamp,
  stampOf,
} from '../objects/page.ts';
import type { OpenSyncJob } from './job.ts';
import { BATCH_KEYS, readMarks } from './plan.ts';

/** An object that the source lists, and the destination's record of the newest copy of its key. */
interface CurrentObject {
  readonly key: string;
  /** The listing has no version IDs, so the ID is always `null`. */
  readonly version: ListedVersion;
  readonly mark?: CopyMark | undefined;
}

export async function reportMissingObjects(job: OpenSyncJob): Promise<void> {
  await forEachPlan(job, listWithMarks(job), async (object) => {
    job.onExamined();
    if (await isMissing(job, object)) reportCause(job, 'missing', object.key);
  });
}

async function* listWithMarks(job: OpenSyncJob): AsyncGenerator<CurrentObject> {
  const batch: CurrentObject[] = [];
  async function takeBatch(): Promise<readonly CurrentObject[]> {
    const marks = await readMarks(job, batch);
    return batch.splice(0).map((object) => ({ ...object, mark: marks.get(object.key) }));
  }
  for await (const object of listCurrentObjects(job))
    if (job.isSelected(object.key) && batch.push(object) >= BATCH_KEYS) yield* await takeBatch();
  if (batch.length > 0) yield* await takeBatch();
}

async function isMissing(job: OpenSyncJob, { key, version, mark }: CurrentObject): Promise<boolean> {
  const isOurs =
    mark?.SourceBucket === job.sourceBucket && [job.sourceName, job.formerSourceName].includes(mark.Source);
  if (isOurs && mark.SourceVersionId === nameOf(version)) return false;
  const current = await findCurrentVersion(job, key, version);
  if (current === undefined) return false;
  if (!isOurs) return true;
  if (isNameOf(current, mark.SourceVersionId)) return false;
  // The source may have deleted its newest version, which makes an earlier copy the current one.
  return !(await listDestinationKey(job, key)).some(({ sourceName }) => isNameOf(current, sourceName));
}

/**
 * Returns a listed object with the ID and the ETag that the source returns for it, or undefined if it is
 * deleted. SeaweedFS lists an object from before versioning even if a delete marker hides it.
 */
async function findCurrentVersion(job: OpenSyncJob, key: string, listed: ListedVersion) {
  try {
    const reply = await head(job.source, { key });
    const { etag = listed.etag, isSeaweedFs } = stampOf(reply);
    return { ...listed, id: String(reply['x-amz-version-id'] || NULL_VERSION), etag, isSeaweedFs };
  } catch (error) {
    if (error instanceof RequestError && error.status === 404) return undefined;
    throw error;
  }
}

/** Whether a copy's `name` (see `nameOf`) identifies this version. */
function isNameOf(version: ListedVersion & ReturnedStamp, name = ''): boolean {
  if (version.id !== NULL_VERSION) return name === version.id;
  const [, etag, date] = /^null:(.*):(\d+)$/.exec(name) ?? [];
  return etag !== undefined && isSameVersion({ etag, date: Number(date) }, version);
}
