/**
 * Chooses a version id in advance, for a long operation that sends its response headers before it commits
 * (../early-reply.ts).
 */

import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { StoredBucket } from '../rows.ts';
import { VersionChange } from './version-change.ts';
import { newVersionId, orderOfId } from './version-rows.ts';

/**
 * A version id begins with a sequence number, and a predicted id skips this many numbers. Other calls can add
 * this many versions before that id is no longer the newest.
 */
const ORDER_GAP = 1000;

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
