/** Converts the database records of volumes and snapshots to the shapes of EC2's responses. */
import type { Snapshot, Volume, VolumeAttachment, VolumeModification } from '@lockholm/base/aws/shapes/ec2';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import { GIB, type ImageRecord, type SnapshotRecord, type VolumeRecord } from '../../model/rows.ts';
import { zoneIdOf } from '../../model/zones.ts';

const imageMembers = ({ dataKey, tags }: ImageRecord) => ({
  Encrypted: dataKey !== undefined,
  KmsKeyId: dataKey?.keyArn,
  Tags: tags.length === 0 ? undefined : tags,
});

export const attachmentsOf = ({ id, attachment }: VolumeRecord): readonly VolumeAttachment[] =>
  attachment
    ? [
        {
          VolumeId: id,
          InstanceId: attachment.instanceId,
          Device: attachment.device,
          State: attachment.state,
          AttachTime: attachment.time,
          DeleteOnTermination: false,
        },
      ]
    : [];

export const volumeOf = (volume: VolumeRecord): Volume => ({
  ...imageMembers(volume),
  VolumeId: volume.id,
  Size: volume.size,
  SnapshotId: volume.snapshotId ?? '',
  AvailabilityZone: volume.zone,
  AvailabilityZoneId: zoneIdOf(volume.zone),
  State: (
    { pending: 'creating', ready: volume.attachment ? 'in-use' : 'available', error: 'error' } as const
  )[volume.state],
  CreateTime: volume.created,
  Attachments: attachmentsOf(volume),
  VolumeType: volume.performance.type,
  Iops: volume.performance.iops,
  Throughput: volume.performance.throughput,
  MultiAttachEnabled: false,
});

const percentDone = ({ state, copy, size }: ImageRecord): number =>
  state === 'ready' ? 100 : Math.floor((100 * (copy?.next ?? 0) * BLOCK_SIZE) / (size * GIB));

export const snapshotOf = (snapshot: SnapshotRecord): Snapshot => ({
  ...imageMembers(snapshot),
  SnapshotId: snapshot.id,
  VolumeId: snapshot.volumeId,
  VolumeSize: snapshot.size,
  Description: snapshot.description,
  OwnerId: snapshot.account,
  State: snapshot.state === 'ready' ? 'completed' : snapshot.state,
  StateMessage: snapshot.stateMessage,
  Progress: `${percentDone(snapshot)}%`,
  StartTime: snapshot.created,
  StorageTier: 'standard',
  // A pool is a group of disk images with the same data key, so its id identifies that key.
  DataEncryptionKeyId: snapshot.dataKey && snapshot.pool,
});

export function modificationsOf({
  id,
  size,
  performance,
  modification,
}: VolumeRecord): readonly VolumeModification[] {
  if (modification === undefined) return [];
  const { started, ended, performance: original } = modification;
  return [
    {
      VolumeId: id,
      ModificationState: ended === undefined ? 'modifying' : 'completed',
      Progress: ended === undefined ? 0 : 100,
      StartTime: started,
      EndTime: ended,
      OriginalSize: modification.size,
      OriginalVolumeType: original.type,
      OriginalIops: original.iops,
      OriginalThroughput: original.throughput,
      TargetSize: size,
      TargetVolumeType: performance.type,
      TargetIops: performance.iops,
      TargetThroughput: performance.throughput,
    },
  ];
}
