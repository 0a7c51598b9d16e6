import { assertDefined } from '@lockholm/base/ids';
import { bucketEncryptionXml } from '../model/encryption.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketEncryption". Every bucket has an encryption configuration. */
export const getBucketEncryption = operation('GetBucketEncryption', {
  method: 'GET',
  on: 'bucket',
  marker: ['encryption'],
  action: 's3:GetEncryptionConfiguration',
  readOnly: true,
  decode: () => null,
  run: (_, { bucket }) => ({
    xml: [
      'ServerSideEncryptionConfiguration',
      bucketEncryptionXml(assertDefined(bucket, 'bucket').value.encryption),
    ],
  }),
});
