import type { Effects } from '@lockholm/platform/service/effects';

/**
 * Declares for the custody report how each CloudHSM operation can give access to data. None can, because
 * using a cluster's keys requires a login to its HSMs, which this API does not provide.
 */
export const effects = {
  CopyBackupToRegion: 'none',
  CreateCluster: 'none',
  CreateHsm: 'none',
  DeleteBackup: 'none',
  DeleteCluster: 'none',
  DeleteHsm: 'none',
  DeleteResourcePolicy: 'none',
  DescribeBackups: 'metadata',
  DescribeClusters: 'metadata',
  GetResourcePolicy: 'metadata',
  InitializeCluster: 'none',
  ListTags: 'metadata',
  ModifyBackupAttributes: 'none',
  ModifyCluster: 'none',
  PutResourcePolicy: 'none',
  RestoreBackup: 'none',
  TagResource: 'none',
  UntagResource: 'none',
} satisfies Effects;
