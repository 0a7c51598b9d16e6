/** The version id of a long operation, which its early reply names before the commit. */

import type { Rows } from '../../../../platform/database/rows-contract.ts';
import type { StoredBucket } from '../rows.ts';
import { VersionChange } from './version-change.ts';
import { newVersionId, orderOfId } from './version-rows.ts';

/** The number of versions that other calls can add to a key before a predicted id is no longer the newest. */
export const ORDER_GAP = 1000;

/** Returns an id for a version that is committed later, or undefined unless versioning is enabled. */
export async function predictVersion(
  bucket: StoredBucket,
  key: string,
  rows: Rows,
): Promise<string | undefined> {
  if (bucket.value.versioning !== 'Enabled') return undefined;
  const { version } = await (await VersionChange.begin(bucket, key, rows)).nextName();
  return version && newVersionId(orderOfId(version) + ORDER_GAP);
}
