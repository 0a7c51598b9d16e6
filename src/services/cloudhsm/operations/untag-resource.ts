import { operation } from '../cloudhsm.ts';
import { clusterOrBackup } from '../resources.ts';
import { putTags, requireNoReservedTags } from '../tags.ts';

/** CloudHSM API reference, "UntagResource". Tag keys that the resource does not have are ignored. */
export const untagResource = operation('UntagResource', {
  on: clusterOrBackup,
  accepts: 'all',
  readOnly: false,
  audit: ['ResourceId', 'TagKeyList'],
  async run({ TagKeyList }, call, resource) {
    requireNoReservedTags(TagKeyList);
    const kept = resource.stored.value.tags.filter(({ Key }) => !TagKeyList.includes(Key));
    await call.commit(putTags(resource, kept));
    return {};
  },
});
