import { removeBucketSetting } from '../model/buckets/change-bucket.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketCors". */
export const deleteBucketCors = operation('DeleteBucketCors', {
  method: 'DELETE',
  on: 'bucket',
  marker: ['cors'],
  action: 's3:PutBucketCORS',
  readOnly: false,
  decode: () => null,
  async run(_, target, call) {
    await removeBucketSetting(target, 'cors', call);
    return { status: 204 };
  },
});
