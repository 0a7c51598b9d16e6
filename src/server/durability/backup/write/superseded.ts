/**
 * Frees space in a full backup repository without taking a new snapshot, which would need space itself. It
 * removes the objects that were overwritten or deleted before some recovery point. That point and all later
 * ones keep their content. Earlier points keep their database rows, and are incomplete until a snapshot
 * allows them to be pruned.
 */

import { hash } from 'node:crypto';
import { SpilledPairs, SpillFile } from '../../../../base/files/spill-file.ts';
import { decodeRow } from '../../../platform/database/row-content.ts';
import { ignoreDamage } from '../errors.ts';
import { openArchive, readRecords } from '../repository/archive.ts';
import {
  type ContentSummary,
  isComplete,
  offsetOf,
  type RecoveryPoint,
  rowOfRecord,
} from '../repository/recovery-point.ts';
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
import { type BackupSource, findTable } from './source.ts';
import { openAuthentic } from './verify-macs.ts';

/**
 * Returns a short hash that identifies a piece of content by its file and offset. The offset of a whole file
 * is -1.
 */
const placeOf = (path: string, offset: number): string => fingerprintOf(`${path} ${offset}`).toString(36);

/**
 * Follows the recovery points after a snapshot, and returns the number of the last one. It adds the locations
 * of that point's content to `needed`. With `onlyComplete`, it stops before the first point that lacks
 * content.
 */
async function followPoints(
  repository: RepositoryAccess,
  source: BackupSource,
  snapshot: RecoveryPoint,
  onlyComplete: boolean,
  needed: SpillFile,
) {
  const open = <Summary>(name: string) =>
    openAuthentic<Summary>(repository, name, source).catch(ignoreDamage);
  // Each state of a row is numbered, so that none is dropped as a duplicate.
  await using states = new SpilledPairs(source.data);
  let archive = await openAuthentic<RecoveryPoint>(repository, snapshotName(snapshot), source);
  // The clock may have been set back, so the last recovery point need not have the latest time.
  let { time } = snapshot;
  for (;;) {
    for await (const [head, body] of readRecords(repository, archive)) {
      // Skip damaged rows, so that the content of their last good state is kept.
      if (head[0] !== 'row' || head[5] === 'damaged') continue;
      const files = findTable(source, head[1])?.files ?? 'none';
      if (files === 'none') continue;
      // `head[3]` is the row's version, and 0 means that the row was deleted.
      const refs = head[3] === 0 ? [] : files.of(decodeRow<object>(rowOfRecord(head, body)).value);
      const places = refs.map((ref) => placeOf(ref.path, offsetOf(ref)));
      await states.add(hash('sha256', `${head[1]} ${head[2]}`, 'base64'), [states.size, ...places].join(' '));
    }
    const next = await open<RecoveryPoint>(pointName(archive.summary.number + 1));
    if (!next?.summary.hasChanges) break;
    const { content } = next.summary;
    if (onlyComplete && content !== null && !isComplete((await open<ContentSummary>(content))?.summary))
      break;
    archive = next;
    time = Math.max(time, next.summary.time);
  }
  for await (const pairs of states.read()) {
    for (const last of new Map(pairs).values())
      for (const place of last.split(' ').slice(1)) needed.add(place);
    await needed.flushIfFull();
  }
  return { number: archive.summary.number, time };
}

export interface SupersededOptions {
  readonly onlyComplete: boolean;
  /**
   * If set, nothing is removed unless the kept recovery point and those before it were all written by this
   * time.
   */
  readonly until?: number;
  /** If set, nothing is removed unless that frees at least this many bytes. */
  readonly minBytes?: number;
  readonly requireSoleWriter: () => Promise<void>;
}

/**
 * Removes superseded content, and returns whether there was any. It keeps the content of the last complete
 * recovery point after `snapshot`. Without `onlyComplete`, it keeps the content of the newest point instead.
 */
export async function removeSuperseded(
  repository: RepositoryAccess,
  source: BackupSource,
  snapshot: RecoveryPoint,
  { onlyComplete, until, minBytes = 0, requireSoleWriter }: SupersededOptions,
): Promise<boolean> {
  await using needed = new SpillFile(source.data);
  const { number, time } = await followPoints(repository, source, snapshot, onlyComplete, needed);
  if (until !== undefined && (time > until || (await repository.size(thinnedName(number))) !== undefined))
    return false;
  const superseded = () => findSuperseded(repository, number, needed, source.data);
  if (minBytes > 0 && !(await hasBytes(repository, superseded(), minBytes))) return false;
  const mark = () => putMarker(repository, thinnedName(number));
  let hasBegun = false;
  let isMarked = false;
  for await (const name of superseded()) {
    if (!hasBegun) {
      await requireSoleWriter();
      // The marker file tells readers that earlier points are incomplete, so it should precede the removals.
      // If it does not fit, it is tried again after each of them.
      isMarked = await mark();
      hasBegun = true;
    }
    await repository.removeUnique(name);
    if (!isMarked) isMarked = await mark();
  }
  return hasBegun;
}

/** Returns whether the files have at least so many bytes together. */
async function hasBytes(
  repository: RepositoryAccess,
  names: AsyncIterable<string>,
  bytes: number,
): Promise<boolean> {
  let sum = 0;
  for await (const name of names) {
    sum += (await repository.size(name)) ?? 0;
    if (sum >= bytes) return true;
  }
  return false;
}

/**
 * Yields the copies of large objects and the archives of small objects (ranges) that only the recovery points
 * before `number` need. It reads the repository before it yields the first name.
 */
async function* findSuperseded(
  repository: RepositoryAccess,
  number: number,
  needed: SpillFile,
  scratch: string,
): AsyncGenerator<string> {
  const recordsOf = async (name: string) => readRecords(repository, await openArchive(repository, name));
  const need = (place: string) => {
    needed.add(place);
    return needed.flushIfFull();
  };
  await using parts = new SpilledPairs(scratch);
  await using copies = new SpilledPairs(scratch);
  await using ranges = new SpilledPairs(scratch);
  for (const name of await listNumbered(repository, 'content'))
    for await (const [head] of await recordsOf(name)) {
      const isLater = pointNumberOf(name) > number;
      if (head[0] === 'file')
        await (isLater ? need(placeOf(head[1], -1)) : copies.add(placeOf(head[1], -1), head[1]));
      if (head[0] !== 'list') continue;
      for (const place of head[3].map((part) => placeOf(part.path, offsetOf(part))))
        await (isLater ? need(place) : parts.add(placeOf(head[1], head[2]), place));
    }
  for await (const [, place] of parts.select('in', needed)) await need(place);
  const archives = new Set(
    (await listNumbered(repository, 'ranges')).filter((name) => pointNumberOf(name) < number),
  );
  for (const name of archives)
    for await (const [head] of await recordsOf(name))
      if (head[0] === 'range') await ranges.add(placeOf(head[1], head[2]), name);
  for await (const [, name] of ranges.select('in', needed)) archives.delete(name);
  for await (const [, path] of copies.select('not-in', needed))
    if (isObjectCopy(copyName(path))) yield copyName(path);
  yield* archives;
}
