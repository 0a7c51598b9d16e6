/**
 * Plans a restore: chooses the recovery point, the snapshot to start from, and the points to apply in
 * between.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { isoTime } from '../../../../base/aws/operator-shapes.ts';
import { BackupError, collectDamage, ignoreDamage } from '../errors.ts';
import type { Archive, ArchiveProof } from '../repository/archive.ts';
import {
  checkArchive,
  isOutline,
  openArchive,
  openRecoveryPoint,
  readRecords,
} from '../repository/archive.ts';
import { readCopy } from '../repository/copies.ts';
import { readIdentity } from '../repository/identity.ts';
import type { ContentSummary, RecoveryPoint } from '../repository/recovery-point.ts';
import { ABANDONED_MS, isComplete, needsOtherSeal } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import {
  copyName,
  findIdentityDamage,
  firstRetained,
  listNumbered,
  listRecoveryPoints,
  pointName,
  rangesName,
  requireRepository,
  snapshotName,
} from '../repository/repository.ts';

const POLL_MS = 500;

export interface RestorePlan {
  readonly snapshot: Archive<RecoveryPoint>;
  /** The names and hashes of the recovery points after the snapshot, oldest first. */
  readonly changes: readonly Pick<ArchiveProof, 'name' | 'hash'>[];
  readonly target: Archive<RecoveryPoint>;
  /** Damage that makes a later recovery point unusable. */
  readonly damage: readonly string[];
  /** Damage to files that the restore does not need. */
  readonly otherDamage: readonly string[];
}

/**
 * Finds the newest recovery point, at or before `at`, that can be reached from an intact snapshot through
 * intact points. Rejects with BackupError if there is none.
 *
 * A snapshot is a scan of the database, so it may lack rows if the database was damaged. Such a snapshot is
 * used only if no earlier snapshot leads to the same recovery point. The earlier snapshot is safer, because
 * the points after it record only changes, and need no scan.
 */
export async function planRestore(
  repository: Repository,
  at = Number.POSITIVE_INFINITY,
): Promise<RestorePlan> {
  await requireRepository(repository);
  const first = await firstRetained(repository);
  const snapshots = new Set(await listNumbered(repository, 'snapshots'));
  const damage: string[] = [];
  const otherDamage: string[] = [];
  let chain: { target: Archive<RecoveryPoint>; changes: Pick<ArchiveProof, 'name' | 'hash'>[] } | undefined;
  // The loop goes from newest to oldest, so this is the recovery point that it has visited last.
  let later: RecoveryPoint | undefined;
  let fallback: RestorePlan | undefined;
  for (const name of (await listRecoveryPoints(repository, first)).toReversed()) {
    const point = await openRecoveryPoint(repository, name).catch(collectDamage(damage));
    if (point === undefined) continue;
    const { summary } = point;
    const isNeeded = chain !== undefined || summary.time <= at;
    if (isNeeded && later !== undefined && later.previous !== point.hash) {
      damage.push(`${pointName(later.number - 1)} is missing or was replaced`);
      chain = undefined;
    }
    if (fallback !== undefined && (chain === undefined || isOutline(point))) break;
    later = summary;
    if (chain === undefined && summary.time > at) continue;
    // An outline is all that can be read of a recovery point that is encrypted for another seal.
    if (isOutline(point)) throw needsOtherSeal(point, damage);
    chain ??= { target: point, changes: [] };
    // This point's own snapshot is essential only if the point cannot be reached from an earlier one.
    const needsSnapshot = !summary.hasChanges || summary.number === first;
    if (needsSnapshot || snapshots.has(snapshotName(summary))) {
      const snapshot = await checkArchive<RecoveryPoint>(repository, snapshotName(summary)).catch(
        collectDamage(needsSnapshot ? damage : otherDamage),
      );
      if (snapshot) {
        const identity = await findIdentityDamage(repository, chain.target.summary.repository);
        const plan: RestorePlan = {
          snapshot,
          changes: chain.changes.toReversed(),
          target: chain.target,
          damage: [...damage],
          otherDamage: identity === undefined ? [...otherDamage] : [...otherDamage, identity],
        };
        if (snapshot.summary.isVerified) return plan;
        fallback = plan;
      }
    }
    if (needsSnapshot || !(await checkArchive(repository, name).catch(collectDamage(damage))))
      chain = undefined;
    else chain.changes.push({ name, hash: point.hash });
  }
  if (fallback !== undefined) return fallback;
  // The recovery points may be unreadable because they have a later format.
  await readIdentity(repository).catch(collectDamage(damage));
  const when = Number.isFinite(at) ? ` up to ${isoTime(at)}` : '';
  const oldest = later !== undefined && later.time > at ? `: it begins at ${isoTime(later.time)}` : '';
  throw new BackupError(
    'damaged',
    [`the repository has no recovery point${when} that can be restored${oldest}`, ...damage].join('; '),
  );
}

/**
 * Returns the time of the newest recovery point before `target` that has all its content, if there is one.
 */
export async function lastCompleteTime(
  repository: Repository,
  target: RecoveryPoint,
): Promise<number | undefined> {
  const hasContent = async (name: string): Promise<boolean> => {
    const { content, isVerified } = (await openArchive<RecoveryPoint>(repository, name)).summary;
    if (isVerified === false) return false;
    if (content === null) return true;
    await checkArchive(repository, rangesName(content));
    const index = await checkArchive<ContentSummary>(repository, content);
    for await (const [head] of readRecords(repository, index))
      if (head[0] === 'file') await readCopy(repository, copyName(head[1]));
    return isComplete(index.summary);
  };
  // The candidate. It is returned on reaching a complete snapshot, and dropped at an incomplete point.
  let time: number | undefined;
  for (let number = target.number - 1; number > 0; number--) {
    const point = (await openArchive<RecoveryPoint>(repository, pointName(number)).catch(ignoreDamage))
      ?.summary;
    if (point === undefined) break;
    time ??= point.time;
    if (await hasContent(snapshotName(point)).catch(ignoreDamage)) return time;
    if (!point.hasChanges || !(await hasContent(pointName(number)).catch(ignoreDamage))) time = undefined;
  }
  return undefined;
}

/**
 * Waits for the content that was still being copied to the repository at `point`. Also resolves if the server
 * has stopped copying it, or has stopped writing recovery points.
 */
export async function waitForContent(repository: Repository, point: RecoveryPoint): Promise<void> {
  const summaryOf = async (name: string) =>
    (await openArchive<RecoveryPoint>(repository, name).catch(ignoreDamage))?.summary;
  let newest = point;
  for (const name of point.pending)
    while (newest.pending.includes(name)) {
      const content = (await summaryOf(name))?.content;
      if (content === null || (content && (await repository.size(content)) !== undefined)) break;
      const next = await summaryOf(pointName(newest.number + 1));
      if (next !== undefined) newest = next;
      else if (Math.abs(Date.now() - newest.time) > ABANDONED_MS) return;
      else await delay(POLL_MS);
    }
}
