import { putKey } from '../model/key-writes.ts';
import { onKey } from '../operation.ts';
import { requireNoReservedTags } from './shared/tags.ts';

/**
 * Removes tags from a key. Tags that the key does not have are ignored. Source: KMS API reference,
 * "UntagResource".
 */
export const untagResource = onKey('UntagResource', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'notPendingDeletion',
  readOnly: false,
  audit: ['KeyId', 'TagKeys'],
  async run(input, call, key) {
    requireNoReservedTags(input.TagKeys);
    const tags = key.value.tags.filter(({ TagKey }) => !input.TagKeys.includes(TagKey));
    if (tags.length !== key.value.tags.length) await call.commit(putKey(key, { tags }));
  },
});
