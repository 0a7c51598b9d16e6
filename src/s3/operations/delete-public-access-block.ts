import { changeBucket } from '../model/buckets/change-bucket.ts';
import { operation } from '../operation.ts';

/**
 * S3 API reference, "DeletePublicAccessBlock". It deletes the bucket's settings. The account's settings
 * remain.
 */
export const deletePublicAccessBlock = operation('DeletePublicAccessBlock', {
  method: 'DELETE',
  on: 'bucket',
  marker: ['publicAccessBlock'],
  action: 's3:PutBucketPublicAccessBlock',
  readOnly: false,
  decode: () => null,
  async run(_, target, call) {
    await changeBucket(target, { publicAccessBlock: null }, call);
    return { status: 204 };
  },
});
