import { listOf, structure } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { ClusterBackups } from './cluster-backups.ts';
import { savedClusterShape, shownSavedCluster } from './saved-clusters.ts';

const output = structure({
  /** A cluster with a `Problem` was not backed up. */
  HsmClusters: listOf(savedClusterShape),
});

/**
 * The operator's BackUpHsmClusters operation, which backs up the keys of HSM clusters. The backups stay in
 * the data folder.
 */
export const backUpHsmClusters = (clusters: ClusterBackups) =>
  operatorOperation({
    name: 'BackUpHsmClusters',
    input: structure(
      {
        /** Default: all clusters. */
        ClusterId: { type: 'string', pattern: 'cluster-[2-7a-zA-Z]{11,16}' },
      },
      ['ClusterId'],
    ),
    output,
    readOnly: false,
    audit: ['ClusterId'],
    async run({ ClusterId: wanted }, call) {
      const shown = (await clusters.make(wanted)).map(shownSavedCluster);
      if (shown.length === 0 && wanted !== undefined)
        throw new ServiceError(
          'NotFoundException',
          `There is no HSM cluster ${wanted}. To see all: lockholm status --details`,
        );
      call.record.responseElements = { hsmBackupIds: shown.flatMap(({ HsmBackupId: id }) => id ?? []) };
      return { HsmClusters: shown };
    },
  });
