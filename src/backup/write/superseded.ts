/**
 * Frees space in a full backup repository without taking a new snapshot, which would need space itself. It
 * removes the objects that were overwritten or deleted before some recovery point. That point and all later
 * ones keep their content. Earlier points keep their database rows, and are incomplete until a snapshot
 * allows them to be pruned.
 *
 * The method is mark and sweep, with temporary files in place of sets, because the content may not fit in
 * memory. A piece of content is identified by its *place*, a hash of its file and offset.
 *
 * 1. `followPoints` replays the rows from a snapshot to the kept point, and marks their places as needed.
 * 2. `findSuperseded` also marks the content of later points, and yields the files that have no needed place.
 * 3. `removeSuperseded` writes the marker `thinned/N`, and removes those files.
 */

import { hash } from 'node:crypto';
import { SpilledPairs, SpillFile } from '@lockholm/base/files/spill-file';
import { decodeRow } from '@lockholm/platform/database/row-content';
import { ignoreDamage } from '../errors.ts';
import { type Archive, openArchive, readRecords } from '../repository/archive.ts';
import { isInRanges, listAbandoned, type PointRange } from '../repository/histories.ts';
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

/** The offset of content that is a whole file, as `offsetOf` returns it. */
const WHOLE_FILE = -1;

/** Returns a short hash that identifies a piece of content by its file and offset. */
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
): Promise<Pick<RecoveryPoint, 'number' | 'time'>> {
  await using states = new SpilledPairs(source.data);
  let archive = await openAuthentic<RecoveryPoint>(repository, snapshotName(snapshot), source);
  // The clock may have been set back, so the last recovery point need not have the latest time.
  let { time } = snapshot;
  for (;;) {
    await addRowStates(repository, source, archive, states);
    const next = await openNextPoint(repository, source, archive.summary, onlyComplete);
    if (next === undefined) break;
    archive = next;
    time = Math.max(time, next.summary.time);
  }
  await addPlacesOfLastStates(states, needed);
  return { number: archive.summary.number, time };
}

/** Opens the recovery point after `point`. Returns undefined if `followPoints` must stop before it. */
async function openNextPoint(
  repository: RepositoryAccess,
  source: BackupSource,
  point: RecoveryPoint,
  onlyComplete: boolean,
): Promise<Archive<RecoveryPoint> | undefined> {
  const open = <Summary>(name: string) =>
    openAuthentic<Summary>(repository, name, source).catch(ignoreDamage);
  const next = await open<RecoveryPoint>(pointName(point.number + 1));
  if (!next?.summary.hasChanges) return undefined;
  const { content } = next.summary;
  if (!onlyComplete || content === null) return next;
  const index = await open<ContentSummary>(content);
  return isComplete(index?.summary) ? next : undefined;
}

/**
 * Adds a pair to `states` for each row of an archive that can name content. The key identifies the row. The
 * value is a serial number, so that no state is dropped as a duplicate, and then the places of the content.
 */
async function addRowStates(
  repository: RepositoryAccess,
  source: BackupSource,
  archive: Archive<RecoveryPoint>,
  states: SpilledPairs,
): Promise<void> {
  for await (const [head, body] of readRecords(repository, archive)) {
    if (head[0] !== 'row') continue;
    const [, table, id, version, , fault] = head;
    // Skip damaged rows, so that the content of their last good state is kept.
    if (fault === 'damaged') continue;
    const files = findTable(source, table)?.files ?? 'none';
    if (files === 'none') continue;
    const isDeleted = version === 0;
    const refs = isDeleted ? [] : files.of(decodeRow<object>(rowOfRecord(head, body)).value);
    const places = refs.map((ref) => placeOf(ref.path, offsetOf(ref)));
    await states.add(hash('sha256', `${table} ${id}`, 'base64'), [states.size, ...places].join(' '));
  }
}

/** Adds the places that the last state of each row names to `needed`. */
async function addPlacesOfLastStates(states: SpilledPairs, needed: SpillFile): Promise<void> {
  for await (const pairs of states.read()) {
    // A map keeps only the last value of each key, which is the row's newest state.
    for (const lastState of new Map(pairs).values()) {
      const [_serial, ...places] = lastState.split(' ');
      for (const place of places) needed.add(place);
    }
    await needed.flushIfFull();
  }
}

export interface SupersededOptions {
  readonly onlyComplete: boolean;
  /**
   * If set, nothing is removed unless the kept recovery point and those before it were all written by this
   * time, and no earlier call has removed content for that point.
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
  const isThinned = async () => (await repository.size(thinnedName(number))) !== undefined;
  if (until !== undefined && (time > until || (await isThinned()))) return false;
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
  await using parts = new SpilledPairs(scratch);
  await using copies = new SpilledPairs(scratch);
  await using ranges = new SpilledPairs(scratch);
  const inventory: Inventory = { needed, parts, copies, ranges };
  const abandoned = await listAbandoned(repository);
  for (const index of await listNumbered(repository, 'content')) {
    if (pointNumberOf(index) > number || isInRanges(index, abandoned))
      await keepIndexedContent(repository, index, needed);
    else await addCandidates(repository, index, inventory);
  }
  // If a list of files is needed, such as that of a multipart object, so are its parts.
  for await (const [, place] of parts.select('in', needed)) await keep(needed, place);
  const archives = await findSupersededRanges(repository, number, abandoned, inventory);
  for await (const [, path] of copies.select('not-in', needed))
    if (isObjectCopy(copyName(path))) yield copyName(path);
  yield* archives;
}

/** The content of a repository by place (`placeOf`), in temporary files. */
interface Inventory {
  /** The places whose content must stay. */
  readonly needed: SpillFile;
  /** The place of a list, and the place of one of its parts. */
  readonly parts: SpilledPairs;
  /** The place of a whole file, and its path. */
  readonly copies: SpilledPairs;
  /** The place of a range, and the name of an archive that has it. */
  readonly ranges: SpilledPairs;
}

const recordsOf = async (repository: RepositoryAccess, name: string) =>
  readRecords(repository, await openArchive(repository, name));

function keep(needed: SpillFile, place: string): Promise<void> | undefined {
  needed.add(place);
  return needed.flushIfFull();
}

/** Marks all files and parts in a content index as needed. */
async function keepIndexedContent(
  repository: RepositoryAccess,
  index: string,
  needed: SpillFile,
): Promise<void> {
  for await (const [head] of await recordsOf(repository, index)) {
    if (head[0] === 'file') {
      const [, path] = head;
      await keep(needed, placeOf(path, WHOLE_FILE));
    } else if (head[0] === 'list') {
      const [, , , listed] = head;
      for (const part of listed) await keep(needed, placeOf(part.path, offsetOf(part)));
    }
  }
}

/** Adds the files and parts in a content index to the inventory, as candidates for removal. */
async function addCandidates(
  repository: RepositoryAccess,
  index: string,
  { copies, parts }: Inventory,
): Promise<void> {
  for await (const [head] of await recordsOf(repository, index)) {
    if (head[0] === 'file') {
      const [, path] = head;
      await copies.add(placeOf(path, WHOLE_FILE), path);
    } else if (head[0] === 'list') {
      const [, path, offset, listed] = head;
      for (const part of listed) await parts.add(placeOf(path, offset), placeOf(part.path, offsetOf(part)));
    }
  }
}

/** Returns the archives of ranges before the recovery point `number` in which no range is needed. */
async function findSupersededRanges(
  repository: RepositoryAccess,
  number: number,
  abandoned: readonly PointRange[],
  { ranges, needed }: Inventory,
): Promise<ReadonlySet<string>> {
  const archives = new Set(
    (await listNumbered(repository, 'ranges')).filter(
      (name) => pointNumberOf(name) < number && !isInRanges(name, abandoned),
    ),
  );
  for (const name of archives)
    for await (const [head] of await recordsOf(repository, name)) {
      if (head[0] !== 'range') continue;
      const [, path, offset] = head;
      await ranges.add(placeOf(path, offset), name);
    }
  for await (const [, name] of ranges.select('in', needed)) archives.delete(name);
  return archives;
}
