import type { Effects } from '../../platform/service/effects.ts';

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
  DescribeAvailabilityZones: 'none',
  DescribeFastSnapshotRestores: 'none',
  DescribeInstances: 'none',
  DescribeLockedSnapshots: 'none',
  DescribeRegions: 'none',
  DescribeSnapshotAttribute: 'none',
  DescribeSnapshots: 'none',
  DescribeTags: 'none',
  DescribeVolumeAttribute: 'none',
  DescribeVolumeStatus: 'none',
  DescribeVolumes: 'none',
  DescribeVolumesModifications: 'none',
  DetachVolume: 'none',
  DisableEbsEncryptionByDefault: 'none',
  EnableEbsEncryptionByDefault: 'none',
  GetEbsDefaultKmsKeyId: 'none',
  GetEbsEncryptionByDefault: 'none',
  GetSnapshotBlockPublicAccessState: 'none',
  ListSnapshotsInRecycleBin: 'none',
  ListVolumesInRecycleBin: 'none',
  ModifyEbsDefaultKmsKeyId: 'none',
  ModifySnapshotAttribute: 'resource',
  ModifyVolume: 'resource',
  ResetEbsDefaultKmsKeyId: 'none',
  ResetSnapshotAttribute: 'none',
} satisfies Effects;
