import { assertDefined } from '@lockholm/base/ids';
import { ownersAcl } from '../model/buckets/acl.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketAcl". */
export const getBucketAcl = operation('GetBucketAcl', {
  method: 'GET',
  on: 'bucket',
  marker: ['acl'],
  readOnly: true,
  decode: () => null,
  run: (_, { bucket }) => ({
    xml: ['AccessControlPolicy', ownersAcl(assertDefined(bucket, 'bucket').value)],
  }),
});
