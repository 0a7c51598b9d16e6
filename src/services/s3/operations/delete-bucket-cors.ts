import { assertDefined } from '../../../core/ids.ts';
import { bucketTable } from '../model/rows.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketCors". */
export const deleteBucketCors = operation({
  name: 'DeleteBucketCors',
  method: 'DELETE',
  on: 'bucket',
  marker: ['cors'],
  action: 's3:PutBucketCORS',
  readOnly: false,
  decode: () => null,
  async run(_, { bucket }, call) {
    const stored = assertDefined(bucket, 'bucket');
    const { cors: _cors, ...rest } = stored.value;
    await call.commit(bucketTable.update(stored, rest));
    return { status: 204 };
  },
});
