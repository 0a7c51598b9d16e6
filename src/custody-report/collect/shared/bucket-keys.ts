/** Reads bucket keys, which encrypt the headers and metadata of a bucket's objects. */

import type { AccountId } from '@lockholm/base/ids';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { bucketsByAccount, getBucket, type StoredBucket } from '@lockholm/s3';

export interface BucketKeyOf {
  readonly account: AccountId;
  /** The wrapped key, base64. */
  readonly wrapped: string;
  readonly bucket: StoredBucket;
}

/** Returns a bucket's wrapped key, with the account whose SSE-S3 root key unwraps it. */
export const bucketKeyOf = (bucket: StoredBucket): BucketKeyOf => ({
  account: bucket.value.account,
  wrapped: bucket.value.key,
  bucket,
});

/** Returns the bucket keys of all buckets of the account. */
export async function bucketKeysOf(rows: Rows, account: AccountId): Promise<readonly BucketKeyOf[]> {
  const found: BucketKeyOf[] = [];
  for await (const { id } of scanAll(rows, bucketsByAccount, `${account}/`)) {
    const bucket = id.slice(account.length + 1);
    const row = await getBucket(rows, bucket);
    if (row !== undefined) found.push(bucketKeyOf(row));
  }
  return found;
}
