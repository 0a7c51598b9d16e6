/**
 * Describes bucket keys for the custody report, as facts that its rules take as input. A bucket key encrypts
 * the headers and metadata of a bucket's objects, whatever key protects their content. It is wrapped under
 * the account's SSE-S3 root key, and the API process caches it in plaintext after use.
 */

import type { AccountId } from '../../../../base/ids.ts';
import { enforced, withBasis } from '../../../../custody/basis.ts';
import type { Fact } from '../../../../custody/facts.ts';
import { API_PROCESS, sseS3Name } from '../../../../custody/names.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../platform/database/scan-all.ts';
import { bucketsByAccount, getBucket, type StoredBucket } from '../../../services/s3/index.ts';
import type { Machine } from '../../sources/sources.ts';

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

/**
 * Returns facts that let the API process use an account's SSE-S3 root key for as long as one of its bucket
 * keys is cached.
 */
export function bucketKeyFacts(
  { host }: Machine,
  keys: readonly BucketKeyOf[],
  isOpen: (wrapped: string) => boolean,
): readonly Fact[] {
  const open = keys.filter(({ wrapped }) => isOpen(wrapped));
  return [...new Set(open.map(({ account }) => account))].flatMap((account) =>
    withBasis(enforced(`the API process, which has the keys of ${open.length} buckets open`, host), {
      fact: 'live',
      process: API_PROCESS,
      key: sseS3Name(account),
    }),
  );
}
