/**
 * Plans a restore: chooses the recovery point, the snapshot to start from, and the points to apply in
 * between.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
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
import { historyAt } from '../repository/histories.ts';
import { readIdentity } from '../repository/identity.ts';
import { findIdentityDamage } from '../repository/identity-check.ts';
import type { ContentSummary, RecoveryPoint } from '../repository/recovery-point.ts';
import { ABANDONED_MS, isComplete, needsOtherSeal } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import {
  copyName,
  firstRetained,
  listNumbered,
  listRecoveryPoints,
  pointName,
  rangesName,
  requireRepository,
  snapshotName,
} from '../repository/repository.ts';

const POLL_MS = 500;

const TRY_FORMER =
  '.\nA former repository, as from before a restore, may have that time. lockholm backup list shows those, and so does the file "repositories" in the recovery folder. ' +
  'Name one with --backup, or as the argument of lockholm backup restore';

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
export async function planRestore(whole: Repository, at = Number.POSITIVE_INFINITY): Promise<RestorePlan> {
  await requireRepository(whole);
  const repository = await historyAt(whole, at);
  const first = await firstRetained(repository);
  const snapshots = new Set(await listNumbered(repository, 'snapshots'));
  const search = new PlanSearch(repository, { at, first, snapshots });
  for (const name of (await listRecoveryPoints(repository, first)).toReversed()) {
    const plan = await search.visit(name);
    if (plan !== undefined) return plan;
  }
  return search.finish();
}

interface SearchScope {
  /** The latest time that may be restored, in milliseconds since the epoch. */
  readonly at: number;
  /** The number of the oldest retained recovery point. */
  readonly first: number;
  /** The names of the repository's snapshots. */
  readonly snapshots: ReadonlySet<string>;
}

/** A candidate for the restore, and the intact recovery points that lead to it, newest first. */
interface Chain {
  readonly target: Archive<RecoveryPoint>;
  readonly changes: Pick<ArchiveProof, 'name' | 'hash'>[];
}

/**
 * Visits recovery points from the newest to the oldest. The first point that is old enough begins a chain,
 * which grows backwards until it reaches a snapshot. A missing or damaged point breaks the chain, and the
 * next intact point begins a new one.
 */
class PlanSearch {
  readonly #repository: Repository;
  readonly #scope: SearchScope;
  readonly #damage: string[] = [];
  readonly #otherDamage: string[] = [];
  #chain: Chain | undefined;
  /** The oldest readable recovery point so far. */
  #lastVisited: RecoveryPoint | undefined;
  /** A plan whose snapshot may lack rows. It is used if its chain reaches no verified snapshot. */
  #fallback: RestorePlan | undefined;

  constructor(repository: Repository, scope: SearchScope) {
    this.#repository = repository;
    this.#scope = scope;
  }

  /** Examines the next older recovery point. Returns the plan if that ends the search. */
  async visit(name: string): Promise<RestorePlan | undefined> {
    const point = await openRecoveryPoint(this.#repository, name).catch(collectDamage(this.#damage));
    if (point === undefined) return undefined;
    const { summary } = point;
    if (this.#chain !== undefined || summary.time <= this.#scope.at) this.#checkLink(point.hash);
    const canExtend = this.#chain !== undefined && !isOutline(point);
    if (this.#fallback !== undefined && !canExtend) return this.#fallback;
    this.#lastVisited = summary;
    if (this.#chain === undefined && summary.time > this.#scope.at) return undefined;
    // An outline is all that can be read of a recovery point that is encrypted for another seal.
    if (isOutline(point)) throw needsOtherSeal(point, this.#damage);

    this.#chain ??= { target: point, changes: [] };
    const plan = await this.#planFromSnapshot(summary, this.#chain);
    if (plan?.snapshot.summary.isVerified) return plan;
    if (plan !== undefined) this.#fallback = plan;

    if (await this.#canApplyChanges(name, summary)) this.#chain.changes.push({ name, hash: point.hash });
    else this.#chain = undefined;
    return undefined;
  }

  /** Ends a search that has visited every recovery point. Rejects with BackupError if there is no plan. */
  async finish(): Promise<RestorePlan> {
    if (this.#fallback !== undefined) return this.#fallback;
    // The recovery points may be unreadable because they have a later format.
    await readIdentity(this.#repository).catch(collectDamage(this.#damage));
    const { at } = this.#scope;
    const oldest = this.#lastVisited;
    const upTo = Number.isFinite(at) ? ` up to ${isoTime(at)}` : '';
    const beginsAt = oldest !== undefined && oldest.time > at ? `: it begins at ${isoTime(oldest.time)}` : '';
    const problem = `the repository has no recovery point${upTo} that can be restored${beginsAt}`;
    throw new BackupError('damaged', [problem, ...this.#damage].join('; ') + (beginsAt && TRY_FORMER));
  }

  /** Breaks the chain unless the recovery point that was visited last follows the one with this hash. */
  #checkLink(hash: string): void {
    const successor = this.#lastVisited;
    if (successor === undefined || successor.previous === hash) return;
    this.#damage.push(`${pointName(successor.number - 1)} is missing or was replaced`);
    this.#chain = undefined;
  }

  /** Whether a point's own snapshot is essential, because the point cannot be reached from an earlier one. */
  #needsSnapshot({ hasChanges, number }: RecoveryPoint): boolean {
    return !hasChanges || number === this.#scope.first;
  }

  /** Returns the plan that starts from the snapshot of `point`, if that snapshot exists and is intact. */
  async #planFromSnapshot(
    point: RecoveryPoint,
    { target, changes }: Chain,
  ): Promise<RestorePlan | undefined> {
    const name = snapshotName(point);
    const isEssential = this.#needsSnapshot(point);
    if (!isEssential && !this.#scope.snapshots.has(name)) return undefined;
    const snapshot = await checkArchive<RecoveryPoint>(this.#repository, name).catch(
      collectDamage(isEssential ? this.#damage : this.#otherDamage),
    );
    if (snapshot === undefined) return undefined;
    const otherDamage = [...this.#otherDamage];
    const identityDamage = await findIdentityDamage(this.#repository, target.summary.repository);
    if (identityDamage !== undefined) otherDamage.push(identityDamage);
    return { snapshot, changes: changes.toReversed(), target, damage: [...this.#damage], otherDamage };
  }

  /** Whether a recovery point is intact, and has the changes that lead to it from the previous point. */
  async #canApplyChanges(name: string, point: RecoveryPoint): Promise<boolean> {
    if (this.#needsSnapshot(point)) return false;
    return (await checkArchive(this.#repository, name).catch(collectDamage(this.#damage))) !== undefined;
  }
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
  for (let number = target.number - 1; number >= (target.historyFrom ?? 1); number--) {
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
