import { putKey } from '../model/key-writes.ts';
import { requireSameKeyId } from '../model/migration/key-ids.ts';
import { onKey } from '../operation.ts';
import { mergeTags, requireValidTags } from './shared/tags.ts';

/** Adds tags to a key, or overwrites their values. Source: KMS API reference, "TagResource". */
export const tagResource = onKey('TagResource', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'notPendingDeletion',
  readOnly: false,
  audit: ['KeyId', 'Tags'],
  async run(input, call, key) {
    requireValidTags(input.Tags);
    requireSameKeyId(key.value, input.Tags);
    await call.commit(putKey(key, { tags: mergeTags(key.value.tags, input.Tags) }));
  },
});
