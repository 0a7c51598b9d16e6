import { changeBucket } from '../model/buckets/change-bucket.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "DeleteBucketEncryption". It resets the default encryption to SSE-S3. */
export const deleteBucketEncryption = operation('DeleteBucketEncryption', {
  method: 'DELETE',
  on: 'bucket',
  marker: ['encryption'],
  action: 's3:PutEncryptionConfiguration',
  readOnly: false,
  decode: () => null,
  async run(_, target, call) {
    await changeBucket(target, { encryption: { algorithm: 'AES256' }, hasDefaultEncryption: true }, call);
    return { status: 204 };
  },
});
