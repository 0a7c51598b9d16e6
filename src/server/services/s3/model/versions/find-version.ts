/**
 * Finds the versions of an object. The current version is in the table `object`, and all others are in
 * `object-version`.
 */

import { getObject, objectRowId, objectTable, type StoredBucket, type VersionRows } from '../rows.ts';
import {
  isMarker,
  isVersionId,
  NULL_VERSION,
  nullVersion,
  orderOf,
  orderOfId,
  type StoredVersion,
  type VersionRow,
  versionAt,
  versionIdOf,
  versionsOf,
  versionTable,
} from './version-rows.ts';

/**
 * Returns the object version or delete marker, or undefined. It uses the bucket row as the request read it.
 */
export async function findVersion(
  { id, value }: StoredBucket,
  key: string,
  version: string,
  rows: VersionRows,
): Promise<StoredVersion | undefined> {
  const isWanted = (row: StoredVersion | undefined) =>
    row !== undefined && versionIdOf(row.value) === version;
  const current = await getObject(rows, id, key);
  if (isWanted(current)) return current;
  if (value.versioning === undefined || !isVersionId(version)) return undefined;
  const place = version === NULL_VERSION ? nullVersion(id, key) : versionAt(id, key, orderOfId(version));
  const older = await rows.get(versionTable, place);
  if (isWanted(older)) return older;
  // A version can change tables between any two reads, so only a snapshot proves that it is missing.
  const both = await rows.getTogether<VersionRow>([
    [objectTable, objectRowId(id, key)],
    [versionTable, place],
  ]);
  return both.find(isWanted);
}

/** The newest version in table `object-version`, with the state that a commit needs to detect a newer one. */
export interface NewestVersion {
  readonly newest: StoredVersion | undefined;
  /** The highest order of all versions, including those that `isLeft` excludes. 0 if there is none. */
  readonly order: number;
  readonly nullVersion: StoredVersion | undefined;
  /** The newest version other than `null`. */
  readonly newestWithId: StoredVersion | undefined;
}

const FIRST_PAGE = 2;
const PAGE = 500;

/**
 * Finds the newest version of a key in table `object-version`, skipping those for which `isLeft` is false.
 */
export async function newestVersion(
  bucket: string,
  key: string,
  rows: VersionRows,
  isLeft: (row: StoredVersion) => boolean = () => true,
): Promise<NewestVersion> {
  const prefix = versionsOf(bucket, key);
  const nullId = nullVersion(bucket, key);
  let [first, ...page] = await rows.scan(versionTable, prefix, { limit: FIRST_PAGE });
  const nullRow = first?.id === nullId ? first : undefined;
  if (nullRow === undefined && first !== undefined) page.unshift(first);
  const order = Math.max(0, ...[nullRow, page[0]].map((row) => (row === undefined ? 0 : orderOf(row.value))));
  let newest = page.find(isLeft);
  for (let after = page.at(-1)?.id; newest === undefined && after !== undefined; after = page.at(-1)?.id) {
    page = [...(await rows.scan(versionTable, prefix, { limit: PAGE, after }))];
    newest = page.find(isLeft);
  }
  const newestWithId = newest;
  if (
    nullRow !== undefined &&
    isLeft(nullRow) &&
    orderOf(nullRow.value) > (newest ? orderOf(newest.value) : -1)
  )
    newest = nullRow;
  return { newest, order, nullVersion: nullRow, newestWithId };
}

/** Returns the delete marker that hides a key, if any. The key MUST have no current object. */
export async function markerOf(
  { id, value }: StoredBucket,
  key: string,
  rows: VersionRows,
): Promise<StoredVersion | undefined> {
  if (value.versioning === undefined) return undefined;
  const { newest } = await newestVersion(id, key, rows);
  // Concurrent writes may have added objects since the caller found none.
  return newest !== undefined && isMarker(newest.value) ? newest : undefined;
}
