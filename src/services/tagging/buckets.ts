/** S3 buckets as resources of the tagging API. */

import type { Call } from '../../core/call.ts';
import type { AccountRegion } from '../../core/ids.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { bucketArn } from '../s3/model/names.ts';
import { bucketsByAccount, getBucket, type StoredBucket } from '../s3/model/rows.ts';
import type { TagChange } from '../s3/operations/change-bucket-tags.ts';
import type { ResourceSource } from './tagging.ts';

/** Changes the tags of a bucket as the caller. Rejects with ServiceError. */
export type ChangeBucketTags = (bucket: string, call: Call, change: TagChange) => Promise<unknown>;

const ARN = /^arn:aws:s3:::([^/]+)$/;

const isIn = ({ value }: StoredBucket, { account, region }: AccountRegion): boolean =>
  value.account === account && value.region === region;

/** Exposes buckets to the tagging API. Reads use the store; writes go through S3, which checks permissions. */
export const bucketSource = (rows: Rows, change: ChangeBucketTags): ResourceSource => ({
  type: 's3:bucket',
  async list(accountRegion, after, limit) {
    const prefix = `${accountRegion.account}/`;
    const options = { limit, ...(after !== undefined && { after: prefix + after }) };
    const page = await rows.scan(bucketsByAccount, prefix, options);
    return Promise.all(
      page.map(async ({ id: row }) => {
        const id = row.slice(prefix.length);
        const bucket = await getBucket(rows, id);
        // Report a bucket in another Region as untagged, so that it is skipped.
        const tags = bucket !== undefined && isIn(bucket, accountRegion) ? bucket.value.tags : undefined;
        return { id, arn: bucketArn(id), tags: tags ?? {} };
      }),
    );
  },
  named(arn) {
    const [, name] = ARN.exec(arn) ?? [];
    if (name === undefined) return undefined;
    return {
      async find(accountRegion) {
        const bucket = await getBucket(rows, name);
        return bucket && isIn(bucket, accountRegion) ? { arn, tags: bucket.value.tags ?? {} } : undefined;
      },
      tag: async (call, put) => void (await change(name, call, { put, remove: [] })),
      untag: async (call, remove) => void (await change(name, call, { put: {}, remove })),
    };
  },
});
