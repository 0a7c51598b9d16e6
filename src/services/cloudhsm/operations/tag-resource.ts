import { operation } from '../cloudhsm.ts';
import { clusterOrBackup } from '../resources.ts';
import { mergeTags, putTags, requireNoReservedTags, requireValidTags } from '../tags.ts';

/** CloudHSM API reference, "TagResource". */
export const tagResource = operation('TagResource', {
  on: clusterOrBackup,
  accepts: 'all',
  readOnly: false,
  audit: ['ResourceId', 'TagList'],
  async run({ TagList }, call, resource) {
    requireValidTags(TagList);
    requireNoReservedTags(TagList.map(({ Key }) => Key));
    await call.commit(putTags(resource, mergeTags(resource.stored.value.tags, TagList)));
    return {};
  },
});
