import type { GetTagKeysInput, GetTagKeysOutput } from '../../../core/shapes/resourcegroupstaggingapi.ts';
import { distinctPage } from '../distinct-tags.ts';
import { operation } from '../handler.ts';

/** Resource Groups Tagging API reference, "GetTagKeys". */
export const getTagKeys = operation<GetTagKeysInput, GetTagKeysOutput>({
  action: 'tag:GetTagKeys',
  readOnly: true,
  audit: [],
  async run({ PaginationToken: token }, call, tagging) {
    const { items, ...rest } = await tagging.searches.run(call.account, () =>
      distinctPage('tag keys', token, Object.keys, call, tagging),
    );
    return { TagKeys: items, ...rest };
  },
});
