import { operation } from '../dependencies.ts';
import { tagsOf } from '../lifecycle/describe.ts';
import { clusterOrBackup } from '../resources.ts';
import { pageOf } from './shared/paging.ts';

const MAX_RESULTS = 100;

/** CloudHSM API reference, "ListTags". */
export const listTags = operation('ListTags', {
  on: clusterOrBackup,
  accepts: 'all',
  readOnly: true,
  audit: ['MaxResults', 'NextToken', 'ResourceId'],
  async run(input, _call, resource) {
    const tags = resource.kind === 'cluster' ? tagsOf(resource.stored.value) : resource.stored.value.tags;
    const { items, next } = pageOf(tags, 'ListTags', input, MAX_RESULTS, ({ Key }) => Key);
    return { TagList: items, ...next };
  },
});
