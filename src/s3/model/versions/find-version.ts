/**
 * Finds the versions of an object. The current version is in the database table `object`, and all others are
 * in `object-version`.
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
 * Returns the object version or delete marker, or undefined. The bucket's versioning state is taken from the
 * given row, and is not read again.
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
  // Read both tables atomically. The version may have moved from one to the other between the two reads
  // above.
  const both = await rows.getTogether<VersionRow>([
    [objectTable, objectRowId(id, key)],
    [versionTable, place],
  ]);
  return both.find(isWanted);
}

/** The newest version in table `object-version`, with the state that a commit needs to detect a newer one. */
export interface NewestVersion {
  readonly newest: StoredVersion | undefined;
  /**
   * The highest sequence number of all versions, including those that `isLeft` excludes. 0 if there is none.
   */
  readonly order: number;
  /** The version with the id `null`, which was written while versioning was not enabled. */
  readonly nullVersion: StoredVersion | undefined;
  /** The newest version other than `null`. */
  readonly newestWithId: StoredVersion | undefined;
}

const FIRST_PAGE = 2;
const PAGE = 500;

/**
 * Finds the newest version of a key in table `object-version`, skipping those for which `isLeft` is false,
 * such as versions that the caller is about to delete.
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
  // The newest version need not be a marker, because concurrent writes may have added objects since the
  // caller looked.
  return newest !== undefined && isMarker(newest.value) ? newest : undefined;
}
