import { assertDefined } from '../../../core/ids.ts';
import { bucketTable } from '../model/rows.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketEncryption". It resets the default encryption to SSE-S3. */
export const deleteBucketEncryption = operation({
  name: 'DeleteBucketEncryption',
  method: 'DELETE',
  on: 'bucket',
  marker: ['encryption'],
  action: 's3:PutEncryptionConfiguration',
  readOnly: false,
  decode: () => null,
  async run(_, { bucket }, call) {
    const stored = assertDefined(bucket, 'bucket');
    const row = { ...stored.value, encryption: { algorithm: 'AES256' }, hasDefaultEncryption: true } as const;
    await call.commit(bucketTable.update(stored, row));
    return { status: 204 };
  },
});
