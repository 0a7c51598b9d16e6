import { assertDefined } from '../../../core/ids.ts';
import { bucketTable } from '../model/rows.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketTagging". */
export const deleteBucketTagging = operation({
  name: 'DeleteBucketTagging',
  method: 'DELETE',
  on: 'bucket',
  marker: ['tagging'],
  action: 's3:PutBucketTagging',
  readOnly: false,
  decode: () => null,
  async run(_, { bucket }, call) {
    const stored = assertDefined(bucket, 'bucket');
    const { tags: _tags, ...rest } = stored.value;
    await call.commit(bucketTable.update(stored, rest));
    return { status: 204 };
  },
});
