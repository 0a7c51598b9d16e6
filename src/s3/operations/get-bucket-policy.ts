import { assertDefined } from '@lockholm/base/ids';
import { noSuchBucketPolicy } from '../errors.ts';
import { operation } from '../operation.ts';

/**
 * S3 API reference, "GetBucketPolicy". It returns JSON, with ARNs for the users and roles that still exist.
 */
export const getBucketPolicy = operation('GetBucketPolicy', {
  method: 'GET',
  on: 'bucket',
  marker: ['policy'],
  readOnly: true,
  decode: () => null,
  async run(_, target, _call, { principals }) {
    const { id, value } = assertDefined(target.bucket, 'bucket');
    if (value.policy === undefined) throw noSuchBucketPolicy(id);
    return { json: await principals.toArns(value.policy) };
  },
});
