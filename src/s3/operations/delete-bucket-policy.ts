import { removeBucketSetting } from '../model/buckets/change-bucket.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketPolicy". It succeeds even if the bucket has no policy. */
export const deleteBucketPolicy = operation('DeleteBucketPolicy', {
  method: 'DELETE',
  on: 'bucket',
  marker: ['policy'],
  readOnly: false,
  decode: () => null,
  async run(_, target, call) {
    await removeBucketSetting(target, 'policy', call);
    return { status: 204 };
  },
});
