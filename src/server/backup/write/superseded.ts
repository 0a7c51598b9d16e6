/**
 * Frees space without a new snapshot, which would need space itself. It removes the objects that were
 * overwritten or deleted before some point. That point and all later ones keep their content. Earlier points
 * keep their rows, and are incomplete until a snapshot allows them to be pruned.
 */

import { decodeRow } from '../../platform/database/row-content.ts';
import { ignoreDamage } from '../errors.ts';
import { openArchive, readRecords } from '../repository/archive.ts';
import { type ContentSummary, isComplete, offsetOf, type Point, rowOfRecord } from '../repository/point.ts';
import { fingerprintOf, type RepositoryAccess } from '../repository/removals.ts';
import {
  copyName,
  isObjectCopy,
  listNumbered,
  pointName,
  pointNumberOf,
  snapshotName,
  thinnedName,
} from '../repository/repository.ts';
import { putMarker } from '../repository/reserve.ts';
import { openAuthentic } from './authentic.ts';
import type { BackupSource } from './source.ts';

const placeOf = (path: string, offset: number): number => fingerprintOf(`${path} ${offset}`);

/**
 * Follows the points after a snapshot, and returns the number of the last one with the places of its content.
 * With `onlyComplete`, it stops before the first point that lacks content.
 */
async function followPoints(
  repository: RepositoryAccess,
  source: BackupSource,
  snapshot: Point,
  onlyComplete: boolean,
) {
  const open = <Summary>(name: string) =>
    openAuthentic<Summary>(repository, name, source).catch(ignoreDamage);
  const places = new Map<string, readonly number[]>();
  let archive = await openAuthentic<Point>(repository, snapshotName(snapshot), source);
  // The clock may have been set back, so the last point need not have the latest time.
  let { time } = snapshot;
  for (;;) {
    for await (const [head, body] of readRecords(repository, archive)) {
      if (head[0] !== 'row') continue;
      const { files } = source.tableNamed(head[1]);
      if (files === 'none') continue;
      const refs = head[3] === 0 ? [] : files.of(decodeRow<object>(rowOfRecord(head, body)).value);
      places.set(
        `${head[1]} ${head[2]}`,
        refs.map((ref) => placeOf(ref.path, offsetOf(ref))),
      );
    }
    const next = await open<Point>(pointName(archive.summary.number + 1));
    if (!next?.summary.hasChanges) break;
    const { content } = next.summary;
    if (onlyComplete && content !== null && !isComplete((await open<ContentSummary>(content))?.summary))
      break;
    archive = next;
    time = Math.max(time, next.summary.time);
  }
  return { number: archive.summary.number, time, needed: new Set([...places.values()].flat()) };
}

interface Options {
  readonly onlyComplete: boolean;
  /** If set, nothing is removed unless the kept point and those before it are at most as new as this time. */
  readonly until?: number;
  readonly requireSoleWriter: () => Promise<void>;
}

/**
 * Keeps the content of the last complete point after `snapshot`, or without `onlyComplete` of the newest.
 * Returns whether it removed anything.
 */
export async function removeSuperseded(
  repository: RepositoryAccess,
  source: BackupSource,
  snapshot: Point,
  { onlyComplete, until, requireSoleWriter }: Options,
): Promise<boolean> {
  const { number, time, needed } = await followPoints(repository, source, snapshot, onlyComplete);
  if (until !== undefined && (time > until || (await repository.size(thinnedName(number))) !== undefined))
    return false;
  const recordsOf = async (name: string) => readRecords(repository, await openArchive(repository, name));
  const earlier = new Set<string>();
  for (const name of await listNumbered(repository, 'content'))
    for await (const [head] of await recordsOf(name)) {
      const isLater = pointNumberOf(name) > number;
      if (head[0] === 'list' && (isLater || needed.has(placeOf(head[1], head[2]))))
        for (const part of head[3]) needed.add(placeOf(part.path, offsetOf(part)));
      if (head[0] === 'file' && isLater) needed.add(placeOf(head[1], -1));
      else if (head[0] === 'file') earlier.add(head[1]);
    }
  const unused = [...earlier].filter((path) => !needed.has(placeOf(path, -1)));
  const names = unused.map(copyName).filter(isObjectCopy);
  for (const name of await listNumbered(repository, 'ranges')) {
    let isNeeded = pointNumberOf(name) >= number;
    if (!isNeeded)
      for await (const [head] of await recordsOf(name))
        isNeeded ||= head[0] === 'range' && needed.has(placeOf(head[1], head[2]));
    if (!isNeeded) names.push(name);
  }
  if (names.length === 0) return false;
  await requireSoleWriter();
  // The marker should precede the removals. If it does not fit, it is tried again after each of them.
  const mark = () => putMarker(repository, thinnedName(number));
  let isMarked = await mark();
  for (const name of names) {
    await repository.removeUnique(name);
    if (!isMarked) isMarked = await mark();
  }
  return true;
}
