/**
 * Compares the source and destination buckets after a copy, and reports the differences. Nothing is written.
 *
 * In this file, a *key* is an object key. In names, `there` means the source, and `here` the destination.
 */
import type { CopyJob } from '../contract.ts';
import { type OpenJob, withConnections } from './connection.ts';
import { head } from './details.ts';
import { type Cause, RequestError, reportCause } from './errors.ts';
import { forEachKey } from './for-each-key.ts';
import { mayMisorder } from './listing.ts';
import { isMarker, nameOf } from './page.ts';
import type { KeyPlan } from './plan.ts';

/** Receives a version's ID at the source, and the ID of its copy. */
export type OnPair = (key: string, sourceVersion: string, version: string) => void;

/**
 * Reports each key whose versions, sizes or delete markers differ between the two listings. Rejects only if
 * the whole run must stop.
 */
export const compareBucket = (job: CopyJob, onPair?: OnPair): Promise<void> =>
  withConnections(job, (open) => forEachKey(open, (plan) => compareKey(open, plan, onPair)));

/** Returns each version of the source that has a copy, together with that copy. */
export function pairsOf({ there, copies }: KeyPlan) {
  const byName = new Map(copies.map((copy) => [copy.sourceName, copy]));
  return there.flatMap((version) => {
    const copy = byName.get(nameOf(version));
    return copy === undefined ? [] : { version, copy };
  });
}

/** Reports the differences of one key. */
export async function compareKey(job: OpenJob, plan: KeyPlan, onPair: OnPair = () => {}): Promise<void> {
  const { key, there, pending, obsolete } = plan;
  // Once applications use the bucket, report a neutral cause. The usual advice, such as to delete the
  // destination's versions, would destroy their data.
  const report = (cause: Cause) => reportCause(job, job.isCutOver ? 'differs-after-cutover' : cause, key);
  const pairs = pairsOf(plan);
  for (const { version, copy } of pairs) onPair(key, version.id, copy.id);
  if (plan.isChangedHere && !(job.isSharedBucket && there.length === 0)) report('changed-here');
  if (pending.length > 0) report('not-copied');
  if (obsolete.length > 0) report('not-deleted');
  if (plan.isOutOfOrder) report('out-of-order');
  if (plan.hasSkipped) reportCause(job, 'archived-skipped', key);
  if (pairs.some(({ version, copy }) => version.size !== copy.size)) report('size-differs');
  if (await isReadableOnlyHere(job, plan)) report('readable-here');
}

/**
 * Whether an object is readable at the destination although a delete marker hides it at the source. Comparing
 * the listings cannot show this, because a wrong order would have been copied too. So the source gets a HEAD
 * request, but only if the order of its listing is in doubt.
 */
async function isReadableOnlyHere(job: OpenJob, plan: KeyPlan): Promise<boolean> {
  const { key, there, copies, pending } = plan;
  const [newest] = copies;
  if (!mayMisorder(job) || newest === undefined || isMarker(newest) || pending.length > 0) return false;
  if (!there.some((version) => isMarker(version) && version.date >= (there[0]?.date ?? 0))) return false;
  try {
    await head(job.origin, { key });
    return false;
  } catch (error) {
    if (error instanceof RequestError && error.status === 404) return true;
    throw error;
  }
}
