/** Keeps the journal of a lost server out of its successor's snapshots. Segments are named only by their first index. */

import { JournalError, type ServerJournal } from '../../platform/audit/contract.ts';
import { JOURNAL_REPAIRED, parseEnvelope } from '../../platform/audit/entry.ts';
import { changedPoints } from '../errors.ts';
import type { Archive } from '../repository/archive.ts';
import { storedCopies } from '../repository/copies.ts';
import type { Point } from '../repository/point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName, listNumbered } from '../repository/repository.ts';
import { closedSegments, type Instant } from './source.ts';

/** A lost server may have copied segments after its last point. Its successor has other events under those names. */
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

/** A former leader may have published `head` just after its successor had taken the segments of its snapshot for stale. */
export async function recopySegments(
  repository: RepositoryAccess,
  instant: Instant,
  head: Point,
): Promise<void> {
  for (const { first, kind } of closedSegments(instant.extent))
    if (first < head.journal.last.first) await instant.copySegment(repository, first, kind);
}

/** A repair moves the records in a file, so the bytes that earlier points have of it cannot be continued. */
export async function wasRepairedAfter(journal: ServerJournal, head: Point | undefined): Promise<boolean> {
  if (head === undefined || journal.isShared) return false;
  try {
    for await (const entry of journal.read(head.journal.size, 'own'))
      if (parseEnvelope(entry).name === JOURNAL_REPAIRED) return true;
  } catch (error) {
    // Damage must not stop the backup of the rows.
    if (!(error instanceof JournalError && error.code === 'corrupt')) throw error;
  }
  return false;
}
