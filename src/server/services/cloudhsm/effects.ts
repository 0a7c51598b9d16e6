import type { Effects } from '../../platform/service/effects.ts';

/** The keys of a cluster need a login to its HSMs, which this API does not give. */
export const effects = {
  CopyBackupToRegion: 'none',
  CreateCluster: 'none',
  CreateHsm: 'none',
  DeleteBackup: 'none',
  DeleteCluster: 'none',
  DeleteHsm: 'none',
  DeleteResourcePolicy: 'none',
  DescribeBackups: 'none',
  DescribeClusters: 'none',
  GetResourcePolicy: 'none',
  InitializeCluster: 'none',
  ListTags: 'none',
  ModifyBackupAttributes: 'none',
  ModifyCluster: 'none',
  PutResourcePolicy: 'none',
  RestoreBackup: 'none',
  TagResource: 'none',
  UntagResource: 'none',
} satisfies Effects;
