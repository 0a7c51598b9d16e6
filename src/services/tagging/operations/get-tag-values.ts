import type { GetTagValuesInput, GetTagValuesOutput } from '../../../core/shapes/resourcegroupstaggingapi.ts';
import { distinctPage } from '../distinct-tags.ts';
import { operation } from '../handler.ts';

/** Resource Groups Tagging API reference, "GetTagValues". */
export const getTagValues = operation<GetTagValuesInput, GetTagValuesOutput>({
  action: 'tag:GetTagValues',
  readOnly: true,
  audit: ['Key'],
  async run({ Key: key, PaginationToken: token }, call, tagging) {
    const valuesOf = (tags: Readonly<Record<string, string>>) =>
      Object.entries(tags).flatMap(([name, value]) => (name === key ? [value] : []));
    const { items, ...rest } = await tagging.searches.run(call.account, () =>
      distinctPage(`values of tag ${key}`, token, valuesOf, call, tagging),
    );
    return { TagValues: items, ...rest };
  },
});
