import { structure } from '@lockholm/base/aws/operator-shapes';
import { SECRETS_TAG } from '@lockholm/base/aws/secrets-tag';
import { ServiceError } from '@lockholm/base/errors';
import { rootArn } from '@lockholm/base/ids';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { recordSecretsTag } from '../lifecycle/saved-secrets.ts';
import { putCluster } from '../model/cluster.ts';
import type { Clusters } from '../model/cluster-lookup.ts';

/**
 * Records for the custody report that a cluster's unlock code (the secret that unlocks its HSMs) was saved on
 * the server's machine. The effect is that of setting the tag `lockholm:secrets-on` to `server`, but the tags
 * stay unchanged, because they belong to the tenant and its policies may depend on them. The secrets count as
 * having no other copy, until the tag declares one.
 */
export const recordSavedSecrets = (clusters: Pick<Clusters, 'everywhere'>) =>
  operatorOperation({
    name: 'RecordSavedSecrets',
    input: structure({ ClusterId: { type: 'string', pattern: 'cluster-[2-7a-zA-Z]{11,16}' } }),
    output: structure({}),
    readOnly: false,
    audit: ['ClusterId'],
    async run({ ClusterId }, call) {
      const stored = await findCluster(clusters, ClusterId);
      if (stored === undefined)
        throw new ServiceError('NotFoundException', `There is no HSM cluster ${ClusterId}.`);
      const change = recordSecretsTag([{ Key: SECRETS_TAG, Value: 'server' }], call.time, stored.value);
      call.record.resources.push(rootArn(stored.value.account));
      await call.commit(
        putCluster(stored, { ...change, uncopiedSince: change.secretsOn?.server ?? call.time }),
      );
      return {};
    },
  });

async function findCluster(clusters: Pick<Clusters, 'everywhere'>, id: string) {
  for await (const stored of clusters.everywhere()) if (stored.value.id === id) return stored;
  return undefined;
}
