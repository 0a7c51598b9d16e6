import { changeBucket } from '../model/buckets/change-bucket.ts';
import { operation } from '../operation.ts';

/**
 * S3 API reference, "DeleteBucketOwnershipControls". The bucket is then treated as one with `ObjectWriter`.
 */
export const deleteBucketOwnershipControls = operation('DeleteBucketOwnershipControls', {
  method: 'DELETE',
  on: 'bucket',
  marker: ['ownershipControls'],
  action: 's3:PutBucketOwnershipControls',
  readOnly: false,
  decode: () => null,
  async run(_, target, call) {
    await changeBucket(target, { ownership: null }, call);
    return { status: 204 };
  },
});
