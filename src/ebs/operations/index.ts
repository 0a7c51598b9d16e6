/** Exports every EC2 operation that Lockholm implements. */

export {
  describeFastSnapshotRestores,
  describeLockedSnapshots,
  describeVolumeAttribute,
  getSnapshotBlockPublicAccessState,
  listSnapshotsInRecycleBin,
  listVolumesInRecycleBin,
} from './absent-features.ts';
export { attachVolume } from './attach-volume.ts';
export { copySnapshot } from './copy-snapshot.ts';
export { createSnapshot } from './create-snapshot.ts';
export { createVolume } from './create-volume.ts';
export { deleteSnapshot } from './delete-snapshot.ts';
export { deleteVolume } from './delete-volume.ts';
export { describeAvailabilityZones } from './describe-availability-zones.ts';
export { describeInstances } from './describe-instances.ts';
export { describeRegions } from './describe-regions.ts';
export { describeSnapshots } from './describe-snapshots.ts';
export { describeVolumeStatus, describeVolumes, describeVolumesModifications } from './describe-volumes.ts';
export { detachVolume } from './detach-volume.ts';
export {
  disableEbsEncryptionByDefault,
  enableEbsEncryptionByDefault,
  getEbsDefaultKmsKeyId,
  getEbsEncryptionByDefault,
  modifyEbsDefaultKmsKeyId,
  resetEbsDefaultKmsKeyId,
} from './encryption-defaults.ts';
export { modifyVolume } from './modify-volume.ts';
export {
  describeSnapshotAttribute,
  modifySnapshotAttribute,
  resetSnapshotAttribute,
} from './snapshot-attributes.ts';
export { createTags, deleteTags, describeTags } from './tags.ts';
