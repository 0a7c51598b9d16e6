import type { Effects } from '@lockholm/platform/service/effects';

/**
 * Declares for the custody report how each EC2 operation can give access to data. Copying counts as reading,
 * because the source's policies do not cover the copy. Changing tags, size or type can change which policies
 * apply, so it counts as control of the resource (`resource`).
 */
export const effects = {
  AttachVolume: 'reads',
  CopySnapshot: 'reads',
  CreateSnapshot: 'reads',
  CreateTags: 'resource',
  CreateVolume: 'reads',
  DeleteSnapshot: 'none',
  DeleteTags: 'resource',
  DeleteVolume: 'none',
  DescribeAvailabilityZones: 'metadata',
  DescribeFastSnapshotRestores: 'metadata',
  DescribeInstances: 'metadata',
  DescribeLockedSnapshots: 'metadata',
  DescribeRegions: 'metadata',
  DescribeSnapshotAttribute: 'metadata',
  DescribeSnapshots: 'metadata',
  DescribeTags: 'metadata',
  DescribeVolumeAttribute: 'metadata',
  DescribeVolumeStatus: 'metadata',
  DescribeVolumes: 'metadata',
  DescribeVolumesModifications: 'metadata',
  DetachVolume: 'none',
  DisableEbsEncryptionByDefault: 'none',
  EnableEbsEncryptionByDefault: 'none',
  GetEbsDefaultKmsKeyId: 'metadata',
  GetEbsEncryptionByDefault: 'metadata',
  GetSnapshotBlockPublicAccessState: 'metadata',
  ListSnapshotsInRecycleBin: 'metadata',
  ListVolumesInRecycleBin: 'metadata',
  ModifyEbsDefaultKmsKeyId: 'none',
  ModifySnapshotAttribute: 'resource',
  ModifyVolume: 'resource',
  ResetEbsDefaultKmsKeyId: 'none',
  ResetSnapshotAttribute: 'none',
} satisfies Effects;
