/**
 * Decides which versions of a key are still to be copied.
 *
 * The listings alone cannot decide that: a version that is missing here may be new, or may have been copied
 * and then deleted. So the server keeps a copy mark for each key, which names the version that was copied
 * last and outlives it. Only versions that follow the marked one are copied, oldest first. Each write names
 * the mark that it expects, and the server refuses it if the mark has moved, or if the key was written or
 * deleted here since. A stale plan therefore costs a refused request, and never a duplicate.
 *
 * A version can also appear behind the marked one: AWS orders a multipart upload by its start, and a replica
 * by its original's date. It was never copied, but is missing like one that was deleted here. So the server
 * numbers the copies of a key. If the copies 3 and 5 are here, one version between them was deleted here, and
 * a second one that the source has between them is out of order.
 */
import type { CopyMark } from '../../../base/aws/shapes/lockholm.ts';
import { ApiFailure } from '../../api-client.ts';
import type { OpenJob } from './connection.ts';
import { type KeyPair, listPair, listPairs } from './listing.ts';
import { isMarker, type ListedVersion, NULL_VERSION, nameOf } from './page.ts';

/** This is the limit of ListCopyMarks. */
const BATCH_KEYS = 100;
const BATCH_VERSIONS = 10_000;

export interface KeyPlan extends KeyPair {
  /** The versions that were never copied, oldest first. */
  readonly pending: readonly ListedVersion[];
  /** The name of the version that was copied last. */
  readonly after: string | undefined;
  /** Whether the newest version here is something else than the last copy. Nothing is copied onto it. */
  readonly isChangedHere: boolean;
  /** Whether the source has a version whose copy was deleted here. */
  readonly isDeletedHere: boolean;
  /** Whether the source has a version that was never copied, behind one that was. */
  readonly isOutOfOrder: boolean;
  /** Whether the source has an archived version that is left out because of `skipsArchived`. */
  readonly hasSkipped: boolean;
}

const NOTHING_MISSING = {
  pending: [],
  after: undefined,
  isChangedHere: false,
  isDeletedHere: false,
  isOutOfOrder: false,
  hasSkipped: false,
};

/** Yields a plan for each key that has a version on either side. */
export async function* planKeys(job: OpenJob): AsyncGenerator<KeyPlan> {
  let batch: KeyPair[] = [];
  let versions = 0;
  for await (const pair of listPairs(job)) {
    const copied = namesHere(pair);
    if (pair.there.every((version) => copied.has(nameOf(version)))) {
      yield { ...pair, ...NOTHING_MISSING };
      continue;
    }
    batch.push(pair);
    versions += pair.there.length + pair.here.length;
    if (batch.length < BATCH_KEYS && versions < BATCH_VERSIONS) continue;
    yield* planBatch(job, batch);
    [batch, versions] = [[], 0];
  }
  if (batch.length > 0) yield* planBatch(job, batch);
}

/** Plans one key from new listings. */
export async function replanKey(job: OpenJob, key: string): Promise<KeyPlan> {
  // The mark is read first, so that the listings have the version that it names, unless that was deleted.
  const mark = (await readMarks(job, [key])).get(key);
  return planKey(job, await listPair(job, key), mark);
}

/** Returns the source's names of the versions that are here. */
const namesHere = ({ here }: KeyPair): ReadonlySet<string | undefined> =>
  new Set(here.map(({ sourceName }) => sourceName));

async function* planBatch(job: OpenJob, batch: readonly KeyPair[]): AsyncGenerator<KeyPlan> {
  const marks = await readMarks(
    job,
    batch.map(({ key }) => key),
  );
  for (const pair of batch) {
    const mark = marks.get(pair.key);
    // If the listing here does not end with the marked version, another run may have copied since.
    const isStale = mark?.IsIntact === true && pair.here[0]?.sourceName !== mark.SourceVersionId;
    yield isStale ? await replanKey(job, pair.key) : planKey(job, pair, mark);
  }
}

async function readMarks(job: OpenJob, Keys: readonly string[]): Promise<ReadonlyMap<string, CopyMark>> {
  try {
    const { Marks } = await job.lockholm('ListCopyMarks', { Bucket: job.toBucket, Keys });
    return new Map(Marks.map((mark) => [mark.Key, mark]));
  } catch (error) {
    // The bucket does not exist yet. If it were something else, the server would refuse the writes.
    if (error instanceof ApiFailure && error.code === 'ValidationException') return new Map();
    throw error;
  }
}

/** Whether `skipsArchived` applies to a version of the source. It never applies to the current version. */
export const isSkippable = (version: ListedVersion, { there }: KeyPair): boolean =>
  version.isArchived && version !== there[0];

/** Returns the source's versions without the skippable ones. Those that were copied earlier remain. */
function withoutArchived(pair: KeyPair, mark: CopyMark | undefined): readonly ListedVersion[] {
  const copied = new Set([...namesHere(pair), mark?.SourceVersionId]);
  return pair.there.filter((version) => !isSkippable(version, pair) || copied.has(nameOf(version)));
}

function planKey({ source, skipsArchived }: OpenJob, pair: KeyPair, mark: CopyMark | undefined): KeyPlan {
  const isOurs = mark?.Source === source;
  const isChangedHere = mark === undefined ? pair.here.length > 0 : !(isOurs && mark.IsIntact);
  const there = skipsArchived ? withoutArchived(pair, mark) : pair.there;
  const { newest, older } = findGaps({ ...pair, there }, isOurs ? mark.Copies : 0);
  const count = isOurs ? countNew(mark, newest) : newest.missing.length;
  const pending = newest.missing.slice(0, count).reverse();
  const gaps = [{ ...newest, missing: newest.missing.slice(count) }, ...older];
  // Both sides have deleted the object, as their lifecycle rules do, and each has a marker of its own.
  const isDeletedTwice = isChangedHere && pair.here[0]?.size === undefined && pending.every(isMarker);
  return {
    ...pair,
    pending: isDeletedTwice ? [] : pending,
    after: mark?.SourceVersionId,
    isChangedHere,
    isDeletedHere: gaps.some(({ missing, deleted }) => missing.length > 0 && deleted > 0),
    isOutOfOrder: gaps.some(({ missing, deleted }) => missing.length > Math.max(deleted, 0)),
    hasSkipped: there.length < pair.there.length,
  };
}

/** The stretch of a key's history between two versions that both sides have, or beyond the outermost. */
interface Gap {
  /** The versions that only the source has, newest first. */
  readonly missing: readonly ListedVersion[];
  /** The number of copies that are not here any more. */
  readonly deleted: number;
}

/** `copied` is the number of versions that were ever copied. */
function findGaps({ there, here }: KeyPair, copied: number): { newest: Gap; older: readonly Gap[] } {
  const copies = here.filter(({ position }) => position !== undefined);
  const deletedBefore = new Map(
    copies.map(({ sourceName, position = 0 }, i) => [sourceName, position - (copies.length - i)]),
  );
  const gaps: Gap[] = [];
  let missing: ListedVersion[] = [];
  let deleted = copied - copies.length;
  for (const version of there) {
    const before = deletedBefore.get(nameOf(version));
    if (before === undefined) missing.push(version);
    else {
      gaps.push({ missing, deleted: deleted - before });
      [missing, deleted] = [[], before];
    }
  }
  const oldest = { missing, deleted };
  return { newest: gaps[0] ?? oldest, older: [...gaps, oldest].slice(1) };
}

/** Returns how many versions at the start of the newest gap follow the marked one. */
function countNew(mark: CopyMark, { missing, deleted }: Gap): number {
  const marked = missing.findIndex((version) => nameOf(version) === mark.SourceVersionId);
  if (marked >= 0) return marked;
  if (deleted <= 0) return missing.length;
  // The marked version is gone, so dates decide. But a `null` version that has replaced it is newer in any
  // case, even if it has an earlier date because it is a multipart upload that began earlier.
  const wasReplaced = mark.SourceVersionId.startsWith(`${NULL_VERSION}:`);
  const isNewer = ({ id, date }: ListedVersion) =>
    date > mark.SourceDate || (wasReplaced && id === NULL_VERSION);
  return missing.findLastIndex(isNewer) + 1;
}
