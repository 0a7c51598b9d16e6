import { assertDefined } from '@lockholm/base/ids';
import { noSuchPublicAccessBlock } from '../errors.ts';
import { blockOfBucket, publicAccessBlockXml } from '../model/buckets/public-access.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "GetPublicAccessBlock". */
export const getPublicAccessBlock = operation('GetPublicAccessBlock', {
  method: 'GET',
  on: 'bucket',
  marker: ['publicAccessBlock'],
  action: 's3:GetBucketPublicAccessBlock',
  readOnly: true,
  decode: () => null,
  run(_, { bucket }) {
    const { id, value } = assertDefined(bucket, 'bucket');
    const block = blockOfBucket(value);
    if (block === undefined) throw noSuchPublicAccessBlock({ BucketName: id });
    return { xml: ['PublicAccessBlockConfiguration', publicAccessBlockXml(block)] };
  },
});
