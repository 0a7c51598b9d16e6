import { onKey } from '../operation.ts';
import { pageOf } from './shared/paging.ts';

/** Lists a key's tags, sorted by tag key. Source: KMS API reference, "ListResourceTags". */
export const listResourceTags = onKey('ListResourceTags', {
  key: 'KeyId',
  forms: 'id-or-arn',
  state: 'any',
  readOnly: true,
  audit: ['KeyId', 'Limit', 'Marker'],
  async run(input, _call, { value: key }) {
    const limits = { default: 50, max: 50 };
    const tags = [...key.tags].sort((a, b) => (a.TagKey < b.TagKey ? -1 : 1));
    const { items, ...rest } = await pageOf(tags, `tags of ${key.id}`, input, limits, (tag) => tag.TagKey);
    return { Tags: items, ...rest };
  },
});
