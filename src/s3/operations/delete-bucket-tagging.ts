import { removeBucketSetting } from '../model/buckets/change-bucket.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketTagging". */
export const deleteBucketTagging = operation('DeleteBucketTagging', {
  method: 'DELETE',
  on: 'bucket',
  marker: ['tagging'],
  action: 's3:PutBucketTagging',
  readOnly: false,
  decode: () => null,
  async run(_, target, call) {
    await removeBucketSetting(target, 'tags', call);
    return { status: 204 };
  },
});
