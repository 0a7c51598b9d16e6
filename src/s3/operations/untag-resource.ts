import { invalidRequest } from '../errors.ts';
import { bucketTagLimit } from '../model/tags.ts';
import { operation } from '../operation.ts';
import { type TagChange, tagChange } from './change-bucket-tags.ts';
import { accountOperation, RESOURCE_TAGS } from './shared/account-operation.ts';

/** S3 Control API reference, "UntagResource". Keys that the bucket does not have are ignored. */
export const untagResource = operation<TagChange>('UntagResource', {
  ...tagChange,
  method: 'DELETE',
  ...accountOperation(RESOURCE_TAGS),
  query: ['tagKeys'],
  decode({ head }) {
    const remove = new URLSearchParams(head.query).getAll('tagKeys');
    if (remove.length === 0 || remove.length > bucketTagLimit.max)
      throw invalidRequest(`tagKeys must have 1 to ${bucketTagLimit.max} keys.`);
    return { put: {}, remove };
  },
});
