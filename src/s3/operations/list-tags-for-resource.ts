import { assertDefined } from '@lockholm/base/ids';
import { operation } from '../operation.ts';
import { accountOperation, RESOURCE_TAGS } from './shared/account-operation.ts';

/**
 * S3 Control API reference, "ListTagsForResource". Unlike GetBucketTagging, it succeeds if there are no tags.
 */
export const listTagsForResource = operation('ListTagsForResource', {
  method: 'GET',
  ...accountOperation(RESOURCE_TAGS),
  readOnly: true,
  decode: () => null,
  run(_, { bucket }) {
    const { tags = {} } = assertDefined(bucket, 'bucket').value;
    const Tag = Object.entries(tags).map(([Key, Value]) => ({ Key, Value }));
    return { xml: ['ListTagsForResourceResult', { Tags: { Tag } }] };
  },
});
