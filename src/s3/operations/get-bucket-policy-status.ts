import { assertDefined } from '@lockholm/base/ids';
import { noSuchBucketPolicy } from '../errors.ts';
import { policyReach } from '../model/buckets/public-access.ts';
import { operation } from '../operation.ts';

/** S3 API reference, "GetBucketPolicyStatus". */
export const getBucketPolicyStatus = operation('GetBucketPolicyStatus', {
  method: 'GET',
  on: 'bucket',
  marker: ['policyStatus'],
  readOnly: true,
  decode: () => null,
  run(_, target) {
    const { id, value } = assertDefined(target.bucket, 'bucket');
    if (value.policy === undefined) throw noSuchBucketPolicy(id);
    return { xml: ['PolicyStatus', { IsPublic: String(policyReach(value).isPublic) }] };
  },
});
