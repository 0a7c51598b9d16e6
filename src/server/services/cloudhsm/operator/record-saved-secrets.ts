import { structure } from '../../../../base/aws/operator-shapes.ts';
import { SECRETS_TAG } from '../../../../base/aws/secrets-tag.ts';
import { ServiceError } from '../../../../base/errors.ts';
import { rootArn } from '../../../../base/ids.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import { putCluster } from '../cluster.ts';
import type { Clusters } from '../clusters.ts';
import { recordSecretsTag } from '../saved-secrets.ts';

/**
 * Records for the custody report that a cluster's unlock code (the secret that unlocks its HSMs) was saved on
 * the server's machine. The effect is that of setting the tag `lockholm:secrets-on` to `server`, but the tags
 * stay unchanged, because they belong to the tenant and its policies may depend on them.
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
      await call.commit(putCluster(stored, change));
      return {};
    },
  });

async function findCluster(clusters: Pick<Clusters, 'everywhere'>, id: string) {
  for await (const stored of clusters.everywhere()) if (stored.value.id === id) return stored;
  return undefined;
}
