import { removeBucketSetting } from '../model/buckets/change-bucket.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketLifecycle". */
export const deleteBucketLifecycle = operation('DeleteBucketLifecycle', {
  method: 'DELETE',
  on: 'bucket',
  marker: ['lifecycle'],
  action: 's3:PutLifecycleConfiguration',
  readOnly: false,
  decode: () => null,
  async run(_, target, call) {
    await removeBucketSetting(target, 'lifecycle', call);
    return { status: 204 };
  },
});
