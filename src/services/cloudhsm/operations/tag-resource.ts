import { SECRETS_TAG } from '../../../core/secrets-tag.ts';
import { operation } from '../cloudhsm.ts';
import { putCluster } from '../cluster.ts';
import { clusterOrBackup } from '../resources.ts';
import { recordSecretsTag } from '../saved-secrets.ts';
import { mergeTags, putTags, requireNoReservedTags, requireValidTags } from '../tags.ts';

/** CloudHSM API reference, "TagResource". */
export const tagResource = operation('TagResource', {
  on: clusterOrBackup,
  accepts: 'all',
  readOnly: false,
  audit: ['ResourceId', 'TagList'],
  async run({ TagList }, call, resource) {
    requireValidTags(TagList);
    const isCluster = resource.kind === 'cluster';
    requireNoReservedTags(TagList.map(({ Key }) => Key).filter((key) => !isCluster || key !== SECRETS_TAG));
    const tags = mergeTags(resource.stored.value.tags, TagList);
    await call.commit(
      isCluster
        ? putCluster(resource.stored, {
            tags,
            ...recordSecretsTag(TagList, call.time, resource.stored.value.secretsOn),
          })
        : putTags(resource, tags),
    );
    return {};
  },
});
