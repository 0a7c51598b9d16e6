/**
 * Describes bucket keys for the custody report, as facts that its rules take as input. A bucket key encrypts
 * the headers and metadata of a bucket's objects, whatever key protects their content. It is wrapped under
 * the account's SSE-S3 root key, and the API process caches it in plaintext after use.
 */

import { enforced, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact } from '@lockholm/custody-rules/facts';
import { API_PROCESS, sseS3Name } from '@lockholm/custody-rules/names';
import type { Machine } from '../../sources/index.ts';
import type { BucketKeyOf } from '../shared/bucket-keys.ts';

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
