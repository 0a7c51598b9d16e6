import { assertDefined } from '@lockholm/base/ids';
import { bucketArn } from '../model/names.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "HeadBucket". */
export const headBucket = operation('HeadBucket', {
  method: 'HEAD',
  on: 'bucket',
  action: 's3:ListBucket',
  readOnly: true,
  decode: () => null,
  run: (_, { name, bucket }) => ({
    headers: [
      'x-amz-bucket-region',
      assertDefined(bucket, 'bucket').value.region,
      'x-amz-bucket-arn',
      bucketArn(name),
      'x-amz-access-point-alias',
      'false',
    ],
  }),
});
