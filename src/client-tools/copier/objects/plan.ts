/**
 * Decides which versions of an object key must be copied or deleted, so that the destination matches the
 * source.
 *
 * The destination lists each copy with the name of its original, so the two listings (`there` for the source,
 * `here` for the destination) show the difference. The server also keeps a copy mark for each key, which
 * records the source and the newest copied version. The mark is read only if the listings differ. Each write
 * names the copy that it follows, and the server rejects the write unless that copy is still the newest
 * version. A stale plan therefore causes a rejected request, never a duplicate.
 */

import { ApiFailure } from '../../../base/aws/api-failure.ts';
import type { CopyMark } from '../../../base/aws/shapes/lockholm.ts';
import type { OpenJob } from './connection.ts';
import { type KeyPair, listPair, listPairs } from './listing.ts';
import { type ListedVersion, NULL_VERSION, nameOf } from './page.ts';

/** The maximum number of keys in one call of ListCopyMarks. */
const BATCH_KEYS = 100;
const BATCH_VERSIONS = 10_000;

/** What must be copied and deleted for one object key. */
export interface KeyPlan extends KeyPair {
  /** The destination's versions that were copied from this source, newest first. */
  readonly copies: readonly ListedVersion[];
  /** The copies whose originals the source no longer lists, oldest first. */
  readonly obsolete: readonly ListedVersion[];
  /** The versions to copy once the obsolete copies are deleted, oldest first. */
  readonly pending: readonly ListedVersion[];
  /** The source name of the copy that the first pending version follows. */
  readonly after: string | undefined;
  /**
   * Whether the version in the copy mark was deleted at the destination. The mark must then be moved back
   * before the next copy.
   */
  readonly needsRewind: boolean;
  /**
   * Whether the destination has a version that is not a copy from this source. If so, the key is not copied.
   */
  readonly isChangedHere: boolean;
  /** Whether the destination lacks a version that is older than a version that was copied. */
  readonly isOutOfOrder: boolean;
  /** Whether the source has an archived version that is left out because of `skipsArchived`. */
  readonly hasSkipped: boolean;
}

/** Yields a plan for each key that has a version on either side. */
export async function* planKeys(job: OpenJob): AsyncGenerator<KeyPlan> {
  let batch: KeyPair[] = [];
  let versions = 0;
  for await (const pair of listPairs(job)) {
    // Plan without the copy mark first, and read the mark only if there is something to do.
    const plan = planKey(job, pair, { Source: job.source, IsIntact: true });
    if (plan.pending.length === 0 && plan.obsolete.length === 0) {
      yield plan;
      continue;
    }
    batch.push(pair);
    versions += pair.there.length + pair.here.length;
    if (batch.length < BATCH_KEYS && versions < BATCH_VERSIONS) continue;
    yield* await planBatch(job, batch);
    [batch, versions] = [[], 0];
  }
  if (batch.length > 0) yield* await planBatch(job, batch);
}

/** Plans one key from new listings. */
export async function replanKey(job: OpenJob, key: string): Promise<KeyPlan> {
  const pair = await listPair(job, key);
  return planKey(job, pair, (await readMarks(job, [pair])).get(key));
}

async function planBatch(job: OpenJob, batch: readonly KeyPair[]): Promise<readonly KeyPlan[]> {
  const marks = await readMarks(job, batch);
  return batch.map((pair) => planKey(job, pair, marks.get(pair.key)));
}

/** Returns the copy marks of up to 100 keys, by key. */
export async function readMarks(
  job: OpenJob,
  batch: readonly { readonly key: string }[],
): Promise<ReadonlyMap<string, CopyMark>> {
  try {
    const Keys = batch.map(({ key }) => key);
    const { Marks } = await job.lockholm('ListCopyMarks', { Bucket: job.toBucket, Keys });
    return new Map(Marks.map((mark) => [mark.Key, mark]));
  } catch (error) {
    // Assume that the bucket does not exist yet. If the cause is different, the server refuses the writes.
    if (error instanceof ApiFailure && error.code === 'ValidationException') return new Map();
    throw error;
  }
}

/** Whether `skipsArchived` applies to a version of the source. It never applies to the current version. */
export const isSkippable = (version: ListedVersion, { there }: Pick<KeyPair, 'there'>): boolean =>
  version.isArchived && version !== there[0];

function planKey(
  { source, skipsArchived }: OpenJob,
  pair: KeyPair,
  mark: Pick<CopyMark, 'Source' | 'IsIntact'> | undefined,
): KeyPlan {
  const { there, here } = pair;
  const isOurs = mark?.Source === source;
  const copies = isOurs ? here.filter(({ position }) => position !== undefined) : [];
  const copied = new Set(copies.map(({ sourceName }) => sourceName));
  const isCopied = (version: ListedVersion) => copied.has(nameOf(version));
  const desired = there.filter((each) => isCopied(each) || !(skipsArchived && isSkippable(each, pair)));
  const newestCopied = desired.findIndex(isCopied);
  const newer = newestCopied < 0 ? desired : desired.slice(0, newestCopied);
  // Without versioning, the new copy replaces the old one in a single write.
  const isOverwrite = [there, here].every((side) => side.length === 1 && side[0]?.id === NULL_VERSION);
  const listed = new Set<string | undefined>(there.map(nameOf));
  const remains = ({ sourceName }: ListedVersion) => isOverwrite || listed.has(sourceName);
  return {
    ...pair,
    copies,
    obsolete: copies.filter((copy) => !remains(copy)).reverse(),
    pending: newer.toReversed(),
    after: copies.find(remains)?.sourceName,
    needsRewind: isOurs && !mark.IsIntact,
    isChangedHere: copies.length < here.length,
    isOutOfOrder: !desired.slice(newer.length).every(isCopied),
    hasSkipped: desired.length < there.length,
  };
}
