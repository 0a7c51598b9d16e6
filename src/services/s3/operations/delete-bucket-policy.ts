import { assertDefined } from '../../../core/ids.ts';
import { bucketTable } from '../model/rows.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketPolicy". It succeeds even if the bucket has no policy. */
export const deleteBucketPolicy = operation({
  name: 'DeleteBucketPolicy',
  method: 'DELETE',
  on: 'bucket',
  marker: ['policy'],
  action: 's3:DeleteBucketPolicy',
  readOnly: false,
  decode: () => null,
  async run(_, { bucket }, call) {
    const stored = assertDefined(bucket, 'bucket');
    const { policy: _policy, ...row } = stored.value;
    await call.commit(bucketTable.update(stored, row));
    return { status: 204 };
  },
});
