/** Helpers for the operations that set or delete one setting in a bucket's row. */

import { assertDefined } from '@lockholm/base/ids';
import type { S3Call, S3Target } from '../../dependencies.ts';
import { type BucketRow, bucketTable } from '../rows.ts';

/**
 * Merges `settings` into the database row of the request's bucket, and commits the row. The commit fails with
 * a conflict if the bucket has changed since it was read.
 */
export function changeBucket(
  { bucket }: S3Target,
  settings: Partial<BucketRow>,
  call: S3Call,
): Promise<void> {
  const stored = assertDefined(bucket, 'bucket');
  return call.commit(bucketTable.update(stored, { ...stored.value, ...settings }));
}

/** Like `changeBucket`, but removes a setting. */
export function removeBucketSetting(
  { bucket }: S3Target,
  setting: 'cors' | 'lifecycle' | 'policy' | 'tags',
  call: S3Call,
): Promise<void> {
  const stored = assertDefined(bucket, 'bucket');
  const { [setting]: _removed, ...rest } = stored.value;
  return call.commit(bucketTable.update(stored, rest));
}
