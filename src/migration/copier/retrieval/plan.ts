/**
 * Decides which versions of an object `lockholm backup retrieve` restores. The source is the backup, and the
 * destination is the live server.
 *
 * The plan needs only those two listings. Unlike a migration, a retrieval keeps no record of what it has
 * copied, because it is meant to bring back deleted versions. Each copy carries the name of its original
 * version, and a version counts as present if the original or any copy of it exists. Each write names the
 * version that it expects to be the newest. A stale plan therefore causes a refused request, and never a
 * duplicate.
 */

import type { OpenJob } from '../objects/connection.ts';
import { type KeyPair, listPair, listPairs } from '../objects/listing.ts';
import { type ListedVersion, NULL_VERSION, nameOf } from '../objects/page.ts';

/** A job that copies from the temporary copy to the live server. Its `prefix` is the selected path. */
export interface RetrievalJob extends OpenJob {
  readonly overwrites: boolean;
}

export interface RetrievalPlan extends KeyPair {
  /** The versions to write, oldest first. */
  readonly pending: readonly ListedVersion[];
  /**
   * Why other versions are not written: the live object `exists`, or the missing versions are older than
   * versions that an earlier run restored (`below-newer`).
   */
  readonly skipped?: 'exists' | 'below-newer';
}

/** Returns the name that a version and all its copies share. */
export const originOf = (version: ListedVersion): string => version.sourceName ?? nameOf(version);

/** Whether the version is a delete marker. */
const isMarker = (version: ListedVersion | undefined): boolean =>
  version !== undefined && version.size === undefined;

/** Whether clients would read the same result with either version as the newest. */
export const readsAlike = (a: ListedVersion, b: ListedVersion | undefined): boolean =>
  b !== undefined && (originOf(a) === originOf(b) || (isMarker(a) && isMarker(b)));

/** Plans the retrieval of one object. `overwrites` is the flag `--overwrite`. */
export function planKey(pair: KeyPair, overwrites: boolean): RetrievalPlan {
  const { sourceVersions, destinationVersions } = pair;
  const [newest] = sourceVersions;
  const [top] = destinationVersions;
  const present = new Set(destinationVersions.map(originOf));
  const isMissing = (version: ListedVersion) => !present.has(originOf(version));
  if (newest === undefined || (readsAlike(newest, top) && !sourceVersions.some(isMissing)))
    return { ...pair, pending: [] };
  // Versions can only be added on top, so the newest is written last even if it is already present.
  const toWrite = (versions: readonly ListedVersion[]) =>
    versions.filter((version) => version === newest || isMissing(version)).reverse();
  if (top === undefined || isMarker(top) || overwrites) return { ...pair, pending: toWrite(sourceVersions) };
  // Find the newest live version that no earlier run restored. If there is no such version, or it is a delete
  // marker, an earlier run was interrupted or skipped versions, and this run continues it.
  const names = new Set(sourceVersions.map(originOf));
  const own = destinationVersions.find(
    ({ sourceName }) => sourceName === undefined || !names.has(sourceName),
  );
  if (own !== undefined && !isMarker(own)) return { ...pair, pending: [], skipped: 'exists' };
  const reached = sourceVersions.findLastIndex((version) => originOf(version) === originOf(top));
  const pending = toWrite(sourceVersions.slice(0, reached));
  return {
    ...pair,
    pending,
    ...(sourceVersions.slice(reached).some(isMissing) && { skipped: 'below-newer' }),
  };
}

/**
 * Whether the plan would lose data unless the destination has versioning enabled. Without versioning, each
 * write replaces the version `null`. That is allowed only with `--overwrite`, and only if that version is
 * current and is replaced by content, not by a delete marker.
 */
export function needsVersioning(
  { destinationVersions, pending }: RetrievalPlan,
  overwrites: boolean,
): boolean {
  const replaced = destinationVersions.find((version) => version.id === NULL_VERSION && !isMarker(version));
  return pending.some(
    (version) =>
      version.id !== NULL_VERSION ||
      (replaced !== undefined && (!overwrites || replaced !== destinationVersions[0] || isMarker(version))),
  );
}

/** Yields a plan for each selected object. */
export async function* planRetrieval(job: RetrievalJob): AsyncGenerator<RetrievalPlan> {
  const { prefix, overwrites } = job;
  const isOneObject = prefix !== '' && !prefix.endsWith('/');
  for await (const pair of isOneObject ? [await listPair(job, prefix)] : listPairs(job))
    if (pair.sourceVersions.length > 0) yield planKey(pair, overwrites);
}
