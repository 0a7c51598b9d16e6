import { noResource } from '@lockholm/platform/service/resolvers';
import { distinctPage } from '../distinct-tags.ts';
import { operation } from '../tagging.ts';

/** Resource Groups Tagging API reference, "GetTagValues". */
export const getTagValues = operation('GetTagValues', {
  on: noResource,
  accepts: 'all',
  readOnly: true,
  audit: ['Key'],
  async run({ Key: key, PaginationToken: token }, call, _found, tagging) {
    const valuesOf = (tags: Readonly<Record<string, string>>) =>
      Object.entries(tags).flatMap(([name, value]) => (name === key ? [value] : []));
    const { items, ...rest } = await tagging.searches.run(call.account, () =>
      distinctPage(`values of tag ${key}`, token, valuesOf, call, tagging),
    );
    return { TagValues: items, ...rest };
  },
});
