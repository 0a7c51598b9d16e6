import type { HsmClusters } from '../../src/kms/model/hsm-clusters.ts';

/** What KMS learns about backups from clusters that have none, and whose keys are not compared. */
export const WITHOUT_BACKUPS: Omit<HsmClusters, 'find'> = {
  findMissingKeys: async () => [],
  whyNoNewKeys: async () => undefined,
  awaitBackup: async () => undefined,
};
