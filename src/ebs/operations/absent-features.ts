/**
 * The operations that read EBS features which Lockholm does not have, such as snapshot locks and the Recycle
 * Bin. They report that the feature is not in use (EC2 API reference).
 */
import { operation } from '../dependencies.ts';
import { onRegion, onVolume } from '../requests/condition-keys.ts';

const reading = { on: onRegion, accepts: 'all', audit: [], readOnly: true } as const;

export const describeFastSnapshotRestores = operation('DescribeFastSnapshotRestores', {
  ...reading,
  run: () => ({ FastSnapshotRestores: [] }),
});
export const describeLockedSnapshots = operation('DescribeLockedSnapshots', {
  ...reading,
  run: () => ({ Snapshots: [] }),
});
export const listSnapshotsInRecycleBin = operation('ListSnapshotsInRecycleBin', {
  ...reading,
  run: () => ({ Snapshots: [] }),
});
export const listVolumesInRecycleBin = operation('ListVolumesInRecycleBin', {
  ...reading,
  run: () => ({ Volumes: [] }),
});

/** Public sharing is always blocked, because ModifySnapshotAttribute refuses it. */
export const getSnapshotBlockPublicAccessState = operation('GetSnapshotBlockPublicAccessState', {
  ...reading,
  run: () => ({ State: 'block-all-sharing', ManagedBy: 'account' }) as const,
});

export const describeVolumeAttribute = operation('DescribeVolumeAttribute', {
  ...reading,
  on: onVolume(),
  audit: ['VolumeId', 'Attribute'],
  run: ({ VolumeId, Attribute }) => ({
    VolumeId,
    ...(Attribute === 'autoEnableIO' ? { AutoEnableIO: { Value: false } } : { ProductCodes: [] }),
  }),
});
