/**
 * Keeps the journal of a lost server out of its successor's snapshots.
 *
 * A segment's name has only its first index. A lost server may have copied segments after its last point, and
 * its successor has other events at those indexes. Reusing those copies would mix two histories.
 */

import { changedPoints } from '../errors.ts';
import type { Archive } from '../repository/archive.ts';
import { storedCopies } from '../repository/copies.ts';
import type { Point } from '../repository/point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName, listNumbered } from '../repository/repository.ts';
import { closedSegments, type Instant } from './source.ts';

/** Removes the copies of segments that were not yet closed at `head`. */
export async function removeStaleSegments(
  repository: RepositoryAccess,
  { extent }: Instant,
  head: Archive<Point> | undefined,
): Promise<void> {
  const closed = extent.closed.filter(({ first }) => first >= (head?.summary.journal.last.first ?? 0));
  if (closed.length === 0) return;
  const stale: string[] = [];
  for (const { path } of closedSegments({ closed }))
    for await (const { name } of storedCopies(repository, copyName(path))) stale.push(name);
  // If this server has been replaced, the copies belong to its successor.
  const requireSoleWriter = async (): Promise<void> => {
    if ((await listNumbered(repository, 'points')).at(-1) !== head?.name) throw changedPoints();
  };
  await repository.removeCopies(stale, { requireSoleWriter });
}

/**
 * Copies the segments that `head` needs again. A former leader may have published that point just after its
 * successor had removed them as stale.
 */
export async function recopySegments(
  repository: RepositoryAccess,
  instant: Instant,
  head: Point,
): Promise<void> {
  for (const { first, kind } of closedSegments(instant.extent))
    if (first < head.journal.last.first) await instant.copySegment(repository, first, kind);
}
