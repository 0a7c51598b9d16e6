/**
 * Decides which versions of an object key must be copied or deleted, so that the destination matches the
 * source.
 *
 * The destination lists each copy with the name of its original, so the two listings show the difference. The
 * server also keeps a *copy mark* for each key, which records the source bucket and the newest copy.
 * The mark is read only if the listings differ. Each write names the copy that it follows, and the server
 * rejects the write unless that copy is still the newest version. A stale plan therefore causes a rejected
 * request, never a duplicate.
 */

import type { CopyMark } from '@lockholm/base/aws/shapes/lockholm';
import { type KeyPair, listPair, listPairs } from '../objects/listing.ts';
import { type ListedVersion, NULL_VERSION, nameOf } from '../objects/page.ts';
import type { OpenSyncJob } from './job.ts';

/** The maximum number of keys in one call of ListCopyMarks. */
export const BATCH_KEYS = 100;
const BATCH_VERSIONS = 10_000;

/** The versions to copy and to delete for one object key. */
export interface KeyPlan extends KeyPair {
  /** The name of the source that requests for this key must state, to match its copy mark. */
  readonly markedSource: string;
  /** The destination's versions that were copied from this source bucket, newest first. */
  readonly copies: readonly ListedVersion[];
  /** The versions to copy, oldest first. */
  readonly pending: readonly ListedVersion[];
  /** The copy that the pending version replaces, because the destination keeps no versions. */
  readonly replaced: ListedVersion | undefined;
  /** The other copies whose originals the source no longer lists, oldest first. */
  readonly obsolete: readonly ListedVersion[];
  /**
   * Whether the version in the copy mark was deleted at the destination. The mark must then be moved back
   * before the next copy.
   */
  readonly needsRewind: boolean;
  /** Whether the destination has a version that is not among `copies`. Such a key is left as it is. */
  readonly hasConflict: boolean;
  /** Whether the destination lacks a version older than a copied one, or has them in another order. */
  readonly isOutOfOrder: boolean;
}

type MarkState = Pick<CopyMark, 'Source' | 'SourceBucket' | 'IsIntact'>;

/** Yields a plan for each selected key that the source has, or that has copies from the source. */
export async function* planKeys(job: OpenSyncJob): AsyncGenerator<KeyPlan> {
  const usualMark = { Source: job.sourceName, SourceBucket: job.sourceBucket, IsIntact: true };
  let batch: KeyPair[] = [];
  let versions = 0;
  for await (const pair of listPairs(job)) {
    if (!job.isSelected(pair.key)) continue;
    // Plan without the copy mark first. Read the mark only if there is something to do, or if it may have
    // the source's former name.
    const plan = planKey(job, pair, usualMark);
    if (plan.pending.length === 0 && plan.obsolete.length === 0 && job.formerSourceName === undefined) {
      if (concernsSource(plan)) yield plan;
      continue;
    }
    batch.push(pair);
    versions += pair.sourceVersions.length + pair.destinationVersions.length;
    if (batch.length < BATCH_KEYS && versions < BATCH_VERSIONS) continue;
    yield* await planBatch(job, batch);
    [batch, versions] = [[], 0];
  }
  if (batch.length > 0) yield* await planBatch(job, batch);
}

/** Plans one key from new listings. */
export async function replanKey(job: OpenSyncJob, key: string): Promise<KeyPlan> {
  const pair = await listPair(job, key);
  return planKey(job, pair, (await readMarks(job, [pair])).get(key));
}

const concernsSource = ({ sourceVersions, copies }: KeyPlan): boolean =>
  sourceVersions.length > 0 || copies.length > 0;

async function planBatch(job: OpenSyncJob, batch: readonly KeyPair[]): Promise<readonly KeyPlan[]> {
  const marks = await readMarks(job, batch);
  return batch.map((pair) => planKey(job, pair, marks.get(pair.key))).filter(concernsSource);
}

/** Returns the copy marks of up to 100 keys, by key. */
export async function readMarks(
  job: OpenSyncJob,
  batch: readonly Pick<KeyPair, 'key'>[],
): Promise<ReadonlyMap<string, CopyMark>> {
  const Keys = batch.map(({ key }) => key);
  const { Marks } = await job.lockholm('ListCopyMarks', { Bucket: job.destinationBucket, Keys });
  return new Map(Marks.map((mark) => [mark.Key, mark]));
}

function planKey(job: OpenSyncJob, pair: KeyPair, mark: MarkState | undefined): KeyPlan {
  const { sourceVersions, destinationVersions } = pair;
  const listed = new Set<string | undefined>(sourceVersions.map(nameOf));
  // Other stores share the former name, so it counts only if this source has the original of a copy.
  const hasFormerName =
    mark !== undefined &&
    mark.Source === job.formerSourceName &&
    destinationVersions.some(({ sourceName }) => listed.has(sourceName));
  const markedSource = hasFormerName ? mark.Source : job.sourceName;
  const isOurs = mark?.Source === markedSource && mark.SourceBucket === job.sourceBucket;
  const copies = isOurs ? destinationVersions.filter(({ position }) => position !== undefined) : [];
  const matched = copies.filter(({ sourceName }) => listed.has(sourceName));
  const copied = new Set(matched.map(({ sourceName }) => sourceName));
  const newestCopied = sourceVersions.findIndex((version) => copied.has(nameOf(version)));
  const newer = newestCopied < 0 ? sourceVersions : sourceVersions.slice(0, newestCopied);
  const older = sourceVersions.slice(newer.length);
  const overwrites = newer.length > 0 && !job.keepsVersions;
  const replaced = overwrites ? copies.find(({ id }) => id === NULL_VERSION) : undefined;
  return {
    ...pair,
    markedSource,
    copies,
    pending: newer.toReversed(),
    replaced,
    obsolete: copies.filter((copy) => copy !== replaced && !listed.has(copy.sourceName)).reverse(),
    needsRewind: mark !== undefined && !mark.IsIntact,
    hasConflict: copies.length < destinationVersions.length,
    isOutOfOrder: older.some((version, i) => nameOf(version) !== matched[i]?.sourceName),
  };
}
