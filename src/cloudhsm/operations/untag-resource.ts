import { operation } from '../dependencies.ts';
import { CLIENT_NETWORKS_TAG, putTags, requireNoReservedTags } from '../model/tags.ts';
import { clusterOrBackup } from '../resources.ts';

/** CloudHSM API reference, "UntagResource". Tag keys that the resource does not have are ignored. */
export const untagResource = operation('UntagResource', {
  on: clusterOrBackup,
  accepts: 'all',
  readOnly: false,
  audit: ['ResourceId', 'TagKeyList'],
  async run({ TagKeyList }, call, resource, { reconcile }) {
    // The tag that limits client networks is the only reserved `lockholm:` tag that can be removed.
    requireNoReservedTags(TagKeyList.filter((key) => key !== CLIENT_NETWORKS_TAG));
    const kept = resource.stored.value.tags.filter(({ Key }) => !TagKeyList.includes(Key));
    await call.commit(putTags(resource, kept));
    // Pass a change of the allowed client networks on to the running HSMs.
    if (resource.kind === 'cluster') reconcile(resource.stored.id);
    return {};
  },
});
