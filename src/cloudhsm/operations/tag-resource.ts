import { SECRETS_TAG } from '@lockholm/base/aws/secrets-tag';
import { operation } from '../dependencies.ts';
import { recordSecretsTag } from '../lifecycle/saved-secrets.ts';
import { putCluster } from '../model/cluster.ts';
import {
  CLIENT_NETWORKS_TAG,
  mergeTags,
  putTags,
  requireNoReservedTags,
  requireValidNetworks,
  requireValidTags,
} from '../model/tags.ts';
import { clusterOrBackup } from '../resources.ts';

/** CloudHSM API reference, "TagResource". */
export const tagResource = operation('TagResource', {
  on: clusterOrBackup,
  accepts: 'all',
  readOnly: false,
  audit: ['ResourceId', 'TagList'],
  async run({ TagList }, call, resource, { reconcile }) {
    requireValidTags(TagList);
    const isCluster = resource.kind === 'cluster';
    // Of the reserved `lockholm:` tags, only these two can be changed after a cluster is created.
    const changeable = isCluster ? [SECRETS_TAG, CLIENT_NETWORKS_TAG] : [];
    requireNoReservedTags(TagList.map(({ Key }) => Key).filter((key) => !changeable.includes(key)));
    requireValidNetworks(TagList);
    const tags = mergeTags(resource.stored.value.tags, TagList);
    await call.commit(
      isCluster
        ? putCluster(resource.stored, {
            tags,
            ...recordSecretsTag(TagList, call.time, resource.stored.value),
          })
        : putTags(resource, tags),
    );
    // Pass a change of the allowed client networks on to the running HSMs.
    if (isCluster) reconcile(resource.stored.id);
    return {};
  },
});
