/** Compares the two buckets after a copy. It only reads. */
import type { IncomingHttpHeaders } from 'node:http';
import { awsCommand } from '../aws-command.ts';
import type { CopyJob } from '../contract.ts';
import { type BucketConnection, type OpenJob, withConnections } from './connection.ts';
import { addressOf, lockOf, type VersionAddress, VersionDetails, type VersionLock } from './details.ts';
import { RequestError, reportCause, reportError } from './errors.ts';
import { forEachKey } from './for-each-key.ts';
import { isMarker, type ListedVersion, NULL_VERSION, nameOf } from './page.ts';
import type { KeyPlan } from './plan.ts';

/** Receives a version's id at the source, and that of its copy. */
export type OnPair = (key: string, sourceVersion: string, version: string) => void;

/**
 * Reports each key that has versions which were never copied, versions that were deleted on either side, or a
 * version that is locked longer at the source, and each object that a delete marker hides on only one side.
 * Rejects as `copyBucket` does.
 */
export const compareBucket = (job: CopyJob, onPair: OnPair = () => {}): Promise<void> =>
  withConnections(job, async (open) => {
    const details = await VersionDetails.open(open.origin).catch((error: unknown) => reportError(job, error));
    if (details !== undefined) await forEachKey(open, (plan) => compareKey(open, details, plan, onPair));
  });

async function compareKey(
  job: OpenJob,
  details: VersionDetails,
  plan: KeyPlan,
  onPair: OnPair,
): Promise<void> {
  const { key, there, here, pending } = plan;
  const copies = new Map(here.map((version) => [version.sourceName, version]));
  copies.delete(undefined);
  let paired = 0;
  let isLockExtended = false;
  for (const version of there) {
    const copy = copies.get(nameOf(version));
    if (copy === undefined) continue;
    paired += 1;
    onPair(key, version.id, copy.id);
    if (!details.hasLocks || version.size === undefined || isLockExtended) continue;
    const address = addressOf(key, version, version === there[0]);
    const theirs = await details.readLock(address, await head(job.origin, address));
    if (theirs.retention === undefined && !theirs.isHeld) continue;
    const ours = lockOf(await head(job.destination, addressOf(key, copy, copy === here[0])));
    isLockExtended = isStricter(theirs, ours);
  }
  // An overwrite of the `null` version is not a deletion.
  const isOverwritten = there[0]?.id === NULL_VERSION;
  const replaced = isOverwritten ? here.filter(({ sourceName }) => isReplaced(sourceName, plan)).length : 0;
  if (pending.length > 0) reportCause(job, 'not-copied', key);
  if (plan.isOutOfOrder) reportCause(job, 'out-of-order', key);
  if (plan.hasSkipped) reportCause(job, 'archived-skipped', key);
  if (isLockExtended) reportCause(job, 'lock-extended', key);
  const removed = findRemovedMarkers(plan);
  if (paired + replaced + removed.length < copies.size) reportCause(job, 'deleted-at-source', key);
  if (await isReadableOnlyHere(job, plan)) reportCause(job, 'readable-here', key, deleteCommand(job, key));
  else if (plan.isDeletedHere) reportCause(job, 'deleted-here', key);
  if (removed.length === 0) return;
  // The advice makes a deleted object readable, so a listing is not enough evidence for it.
  if ((await currentAtSource(job, key)) !== there[0]?.id) return reportCause(job, 'changed-at-source', key);
  const commands = removed.map(({ id }) => deleteCommand(job, key, id));
  reportCause(job, 'undeleted-at-source', key, commands.join(' && '));
}

/** Returns the copies of delete markers that the source no longer lists, if they hide its current version. */
function findRemovedMarkers({ there, here }: KeyPlan): readonly ListedVersion[] {
  const [current] = there;
  if (current === undefined || isMarker(current)) return [];
  if (!here.some(({ sourceName }) => sourceName === nameOf(current))) return [];
  const onTop = here.slice(
    0,
    here.findIndex((version) => !isMarker(version)),
  );
  const isRemoved = ({ sourceName }: ListedVersion) =>
    sourceName !== undefined && !there.some((version) => nameOf(version) === sourceName);
  return onTop.every(isRemoved) ? onTop : [];
}

/**
 * Whether a copy is current here, although a delete marker hides the object at the source. The source is
 * asked wherever its listing has the marker, since a wrong order there would have been copied too.
 */
async function isReadableOnlyHere(job: OpenJob, { key, there, here, pending }: KeyPlan): Promise<boolean> {
  const [newest] = here;
  if (newest?.sourceName === undefined || isMarker(newest) || pending.length > 0) return false;
  return there.some(isMarker) && (await currentAtSource(job, key)) === undefined;
}

/** Returns the id of the version that a reader gets at the source, or undefined if the object is deleted. */
async function currentAtSource({ origin }: OpenJob, key: string): Promise<string | undefined> {
  try {
    const headers = await head(origin, { key, query: {}, headers: {} });
    return String(headers['x-amz-version-id'] ?? NULL_VERSION);
  } catch (error) {
    if (error instanceof RequestError && error.status === 404) return undefined;
    throw error;
  }
}

const deleteCommand = ({ to, toProfile, toBucket }: CopyJob, key: string, id?: string): string =>
  awsCommand(
    's3api delete-object',
    { profile: toProfile, url: to.url },
    { bucket: toBucket, key, 'version-id': id },
  );

const isReplaced = (sourceName: string | undefined, { there: [current] }: KeyPlan): boolean =>
  current !== undefined &&
  sourceName?.startsWith(`${NULL_VERSION}:`) === true &&
  sourceName !== nameOf(current);

async function head(
  connection: Pick<BucketConnection, 'retry' | 'send'>,
  address: VersionAddress,
): Promise<IncomingHttpHeaders> {
  const reply = await connection.retry(() => connection.send({ method: 'HEAD', ...address }));
  return reply.resume().headers;
}

function isStricter(theirs: VersionLock, ours: VersionLock): boolean {
  if (theirs.isHeld && !ours.isHeld) return true;
  if (theirs.retention === undefined) return false;
  if (ours.retention === undefined || theirs.retention.until > ours.retention.until) return true;
  return theirs.retention.mode === 'COMPLIANCE' && ours.retention.mode !== 'COMPLIANCE';
}
