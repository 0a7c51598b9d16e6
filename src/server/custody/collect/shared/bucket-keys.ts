/** Reads bucket keys, which encrypt the headers and metadata of a bucket's objects. */

import type { AccountId } from '../../../../base/ids.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../platform/database/scan-all.ts';
import { bucketsByAccount, getBucket, type StoredBucket } from '../../../services/s3/index.ts';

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
