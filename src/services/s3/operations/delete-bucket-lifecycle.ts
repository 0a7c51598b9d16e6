import { assertDefined } from '../../../core/ids.ts';
import { bucketTable } from '../model/rows.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketLifecycle". */
export const deleteBucketLifecycle = operation({
  name: 'DeleteBucketLifecycle',
  method: 'DELETE',
  on: 'bucket',
  marker: ['lifecycle'],
  action: 's3:PutLifecycleConfiguration',
  readOnly: false,
  decode: () => null,
  async run(_, { bucket }, call) {
    const stored = assertDefined(bucket, 'bucket');
    const { lifecycle: _lifecycle, ...rest } = stored.value;
    await call.commit(bucketTable.update(stored, rest));
    return { status: 204 };
  },
});
