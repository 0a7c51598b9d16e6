import type { Effects } from '../../platform/service/effects.ts';

/** The keys of a cluster need a login to its HSMs, which this API does not give. */
export const effects = {
  CreateCluster: 'none',
  CreateHsm: 'none',
  DeleteBackup: 'none',
  DeleteCluster: 'none',
  DeleteHsm: 'none',
  DescribeBackups: 'none',
  DescribeClusters: 'none',
  InitializeCluster: 'none',
  ListTags: 'none',
  ModifyBackupAttributes: 'none',
  ModifyCluster: 'none',
  RestoreBackup: 'none',
  TagResource: 'none',
  UntagResource: 'none',
} satisfies Effects;
