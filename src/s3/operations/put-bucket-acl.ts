import { assertDefined } from '@lockholm/base/ids';
import { checkPutAcl } from '../model/buckets/acl.ts';
import { type RequestedAcl, requestedAcl } from '../model/buckets/acl-request.ts';
import { operation } from '../operation.ts';

/**
 * S3 API reference, "PutBucketAcl". It changes nothing, because it accepts only the ACL that every bucket
 * has: full control for the owner.
 */
export const putBucketAcl = operation<RequestedAcl>('PutBucketAcl', {
  method: 'PUT',
  on: 'bucket',
  marker: ['acl'],
  readOnly: false,
  body: 'document',
  headers: { 'x-amz-': 'any' },
  decode: ({ head, body }) => requestedAcl(head, body),
  async run(asked, { bucket }, _call, { rows }) {
    await checkPutAcl(asked, assertDefined(bucket, 'bucket').value, rows);
    return {};
  },
});
