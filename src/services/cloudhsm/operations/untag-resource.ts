import type { UntagResourceRequest, UntagResourceResponse } from '../../../core/shapes/cloudhsmv2.ts';
import { onTags } from '../handler.ts';
import { putTags, requireNoReservedTags } from '../tags.ts';

/** CloudHSM API reference, "UntagResource". Tag keys that the resource does not have are ignored. */
export const untagResource = onTags<UntagResourceRequest, UntagResourceResponse>({
  action: 'cloudhsm:UntagResource',
  readOnly: false,
  audit: ['ResourceId', 'TagKeyList'],
  async run({ TagKeyList }, call, resource) {
    requireNoReservedTags(TagKeyList);
    const kept = resource.stored.value.tags.filter(({ Key }) => !TagKeyList.includes(Key));
    await call.commit(putTags(resource, kept));
    return {};
  },
});
