import { noResource } from '@lockholm/platform/service/resolvers';
import { distinctPage } from '../distinct-tags.ts';
import { operation } from '../tagging.ts';

/** Resource Groups Tagging API reference, "GetTagKeys". */
export const getTagKeys = operation('GetTagKeys', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: [],
  async run({ PaginationToken: token }, call, _found, tagging) {
    const { items, ...rest } = await tagging.searches.run(call.account, () =>
      distinctPage('tag keys', token, Object.keys, call, tagging),
    );
    return { TagKeys: items, ...rest };
  },
});
