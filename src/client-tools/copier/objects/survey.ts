/**
 * Counts the versions that a bucket copy would copy and delete, for the migration plan. It only lists
 * objects.
 */
import { hash } from 'node:crypto';
import type { CopyJob, Totals } from '../contract.ts';
import { withConnections } from './connection.ts';
import { forEachKey } from './for-each-key.ts';
import type { ListedVersion } from './page.ts';
import { isSkippable } from './plan.ts';

export const emptyTotals = (): Totals => ({ versions: 0, markers: 0, bytes: 0, archived: 0 });

export function addToTotals(totals: Totals, { size, isArchived }: ListedVersion): void {
  if (size === undefined) totals.markers += 1;
  else totals.versions += 1;
  totals.bytes += size ?? 0;
  if (isArchived) totals.archived += 1;
}

export interface Survey {
  /** The totals of the source's bucket. */
  readonly all: Totals;
  /** The totals of what `copyBucket` would copy. */
  readonly toCopy: Totals;
  /** Whether `toCopy` includes an archived noncurrent version, which the user may choose to skip. */
  readonly canSkip: boolean;
  /** The number of copies that the destination has, including delete markers. */
  readonly copies: number;
  /** The number of copies whose originals the source no longer lists. */
  readonly toDelete: number;
  /** A digest that identifies those copies. */
  readonly deletionDigest: string;
}

/**
 * Counts what `copyBucket` would do. Errors are reported as problems, unless the whole run must stop. The
 * destination bucket need not exist.
 */
export const surveyBucket = (job: CopyJob): Promise<Survey> =>
  withConnections(job, async (open) => {
    const [all, toCopy] = [emptyTotals(), emptyTotals()];
    let [canSkip, copies, toDelete] = [false, 0, 0];
    // Hashes are added up, so that the digest does not depend on the order in which keys are visited.
    let sum = 0n;
    await forEachKey(open, async (plan) => {
      const { there, pending, isChangedHere } = plan;
      for (const version of there) addToTotals(all, version);
      copies += plan.copies.length;
      if (isChangedHere) return;
      toDelete += plan.obsolete.length;
      for (const { sourceName } of plan.obsolete)
        sum += BigInt(`0x${hash('sha256', JSON.stringify([plan.key, sourceName]))}`);
      for (const version of pending) addToTotals(toCopy, version);
      canSkip ||= pending.some((version) => isSkippable(version, plan));
    });
    return { all, toCopy, canSkip, copies, toDelete, deletionDigest: sum.toString(16) };
  });
