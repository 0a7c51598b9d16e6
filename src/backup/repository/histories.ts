/**
 * Tells the histories of a repository apart.
 *
 * A server that is restored to an earlier time continues its repository. The recovery points keep one order,
 * by number and by time, but the points between the restored one and the server's first are *abandoned*: they
 * have changes that the server has never had, under valid MACs. A repair must not take a row or an audit log
 * entry from them. So every later point says where its history begins (`RecoveryPoint.historyFrom`), and
 * whatever searches earlier points reads the repository through `historyOf`.
 *
 * Keys that were created after the restored time exist only in the abandoned points. A marker therefore keeps
 * their last chain from being pruned. Format: docs/internals/formats/backups.md#abandoned-histories.
 */

import { ignoreDamage } from '../errors.ts';
import { openRecoveryPoint } from './archive.ts';
import type { RecoveryPoint } from './recovery-point.ts';
import {
  endName,
  firstRetained,
  listNumbered,
  numberedName,
  pointName,
  pointNumberOf,
  type Repository,
  startName,
} from './repository.ts';

/** The recovery points from `first` to `last`, including both. */
export interface PointRange {
  readonly first: number;
  readonly last: number;
}

const MARKERS = 'abandoned';
const HIDDEN_FOLDERS = /^(?:points|snapshots|thinned)\//;

/** A running server writes a recovery point at this interval, so a point stands for the time until then. */
const POINT_INTERVAL_MS = 60_000;

/** Returns the name of the marker that keeps the last chain of an abandoned history. */
export const abandonedName = ({ first, last }: PointRange): string =>
  numberedName(MARKERS, first, String(last));

/** Lists the chains of abandoned histories that pruning must keep, oldest first. */
export async function listAbandoned(repository: Pick<Repository, 'list'>): Promise<readonly PointRange[]> {
  return (await listNumbered(repository, MARKERS))
    .map((name) => ({ first: pointNumberOf(name), last: Number(name.split('-')[1]) }))
    .filter(({ first, last }) => Number.isSafeInteger(last) && first <= last);
}

/** Whether a numbered file belongs to one of the ranges. */
export function isInRanges(name: string, ranges: readonly PointRange[]): boolean {
  const number = pointNumberOf(name);
  return ranges.some(({ first, last }) => first <= number && number <= last);
}

/**
 * Returns a view that has only the recovery points and snapshots of a range. It hides no content, which is the
 * same in every history that has it.
 */
function viewOf(repository: Repository, range: PointRange): Repository {
  const isShown = (name: string): boolean => !HIDDEN_FOLDERS.test(name) || isInRanges(name, [range]);
  return {
    ...repository,
    list: async (folder) => (await repository.list(folder)).filter(isShown),
    size: async (name) => (isShown(name) ? repository.size(name) : undefined),
  };
}

/** Returns a view without the recovery points after `point`, or those of an earlier history. */
export const historyOf = (
  repository: Repository,
  { historyFrom = 1, number }: Pick<RecoveryPoint, 'historyFrom' | 'number'>,
): Repository => viewOf(repository, { first: historyFrom, last: number });

/** Returns a view in which the kept chain of an abandoned history is the whole repository. */
export function abandonedView(repository: Repository, range: PointRange): Repository {
  const view = viewOf(repository, range);
  const markers = new Map([
    ['start', [startName(range.first)]],
    ['end', [endName(range.last)]],
    [MARKERS, []],
  ]);
  return { ...view, list: async (folder) => markers.get(folder) ?? view.list(folder) };
}

/** Lists the kept chains that are older than the retained recovery points. */
export async function listOutlasting(repository: Repository): Promise<readonly PointRange[]> {
  const first = await firstRetained(repository);
  return (await listAbandoned(repository)).filter((range) => range.first < first);
}

/**
 * Returns the part of the repository that has the state of the time `at`: an abandoned history if only that
 * still has the time, and otherwise the repository itself.
 */
export async function historyAt(repository: Repository, at: number): Promise<Repository> {
  const timeOf = async (number: number): Promise<number | undefined> =>
    (await openRecoveryPoint(repository, pointName(number)).catch(ignoreDamage))?.summary.time;
  const ranges = Number.isFinite(at) ? await listOutlasting(repository) : [];
  if (ranges.length === 0 || at >= ((await timeOf(await firstRetained(repository))) ?? Infinity))
    return repository;
  for (const range of ranges.toReversed()) {
    const [from = Infinity, to = Infinity] = [await timeOf(range.first), await timeOf(range.last)];
    if (from <= at && at < to + POINT_INTERVAL_MS) return abandonedView(repository, range);
  }
  return repository;
}
