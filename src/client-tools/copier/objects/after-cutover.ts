/**
 * Checks a migrated bucket after its cutover, when applications use it and it is no longer mirrored. The
 * check reports late writes at the source and differences, and never writes to the bucket.
 */
import type { CopyMark } from '../../../base/aws/shapes/lockholm.ts';
import type { CopyJob } from '../contract.ts';
import { compareKey, type OnPair, pairsOf } from './compare.ts';
import { type OpenJob, withConnections } from './connection.ts';
import { DetailComparison } from './detail-comparison.ts';
import { VersionDetails } from './details.ts';
import { reportCause, reportError } from './errors.ts';
import { forEachKey } from './for-each-key.ts';
import { type KeyHistory, listSource } from './listing.ts';
import { isMarker, NULL_VERSION, nameOf } from './page.ts';
import { type KeyPlan, readMarks } from './plan.ts';
import { CiphertextScan } from './scanning.ts';

const BATCH_KEYS = 100;

/**
 * Reports the objects that were written at the source after their last copy. It also retries any ciphertexts
 * that earlier runs could not adopt (make decryptable at the destination). If the job has `details`, it
 * compares both buckets too, including those details. Rejects only if the whole run must stop.
 */
export function checkAfterCutover(given: CopyJob, onPair: OnPair | undefined): Promise<void> {
  const job = { ...given, isCutOver: true };
  return withConnections(job, async (open) => {
    const report = (error: unknown) => void reportError(job, error);
    await findLateWrites(open).catch(report);
    const scanning = job.scanner && (await CiphertextScan.open(open, job.scanner));
    const compare = job.details && (await openComparison(open).catch(report));
    // The bucket policy may deny listing, so list the bucket only if necessary.
    if (compare === undefined && onPair === undefined && !scanning?.hasOpenRecords) return;
    await forEachKey(open, async (plan) => {
      for (const { version, copy } of pairsOf(plan)) onPair?.(plan.key, version.id, copy.id);
      await scanning?.rescan(plan);
      await compare?.(plan);
    });
  });
}

async function openComparison(job: OpenJob): Promise<(plan: KeyPlan) => Promise<void>> {
  const details = await VersionDetails.open(job.origin);
  const review = await DetailComparison.open(job);
  return async (plan) => {
    await compareKey(job, plan);
    await review.updateCopies(plan, details);
  };
}

async function findLateWrites(job: OpenJob): Promise<void> {
  const batch: KeyHistory[] = [];
  const checkBatch = async () => {
    const marks = await readMarks(job, batch);
    for (const history of batch.splice(0))
      if (hasLateWrite(history, marks.get(history.key)))
        reportCause(job, 'written-after-cutover', history.key);
  };
  for await (const history of listSource(job)) if (batch.push(history) === BATCH_KEYS) await checkBatch();
  if (batch.length > 0) await checkBatch();
}

/**
 * Whether the source has a version that is newer than the last version that was copied. `mark` is the
 * destination's record of that version. Delete markers do not count, because the source's lifecycle rules
 * keep adding them.
 */
function hasLateWrite({ versions }: KeyHistory, mark: CopyMark | undefined): boolean {
  const objects = versions.filter((version) => !isMarker(version));
  if (mark === undefined) return objects.length > 0;
  const marked = objects.findIndex((version) => nameOf(version) === mark.SourceVersionId);
  if (marked >= 0) return marked > 0;
  // Without versioning, every version has the ID `null`, so an overwrite leaves no trace of the copied
  // version.
  const wasNull = mark.SourceVersionId.startsWith(`${NULL_VERSION}:`);
  const isOverwritten = wasNull && versions.length === 1 && objects[0]?.id === NULL_VERSION;
  return isOverwritten || objects.some(({ date }) => date > mark.SourceDate);
}
