/**
 * The operations that list volumes: DescribeVolumes, DescribeVolumesModifications and DescribeVolumeStatus
 * (EC2 API reference).
 */

import type { VolumeStatusItem } from '@lockholm/base/aws/shapes/ec2';
import { ServiceError } from '@lockholm/base/errors';
import { operation } from '../dependencies.ts';
import type { VolumeRecord } from '../model/rows.ts';
import { onRegion } from '../requests/condition-keys.ts';
import { absent, listPage, tagFilters, timeText, volumeSource } from './shared/paging.ts';
import { modificationsOf, volumeOf } from './shared/responses.ts';

const listing = { on: onRegion, accepts: 'all', audit: ['VolumeIds', 'Filters'], readOnly: true } as const;

export const describeVolumes = operation('DescribeVolumes', {
  ...listing,
  async run(input, call, _found, { rows }) {
    const source = volumeSource(rows, call, input.VolumeIds);
    const { items, NextToken } = await listPage(input, call, source, (row) => [volumeOf(row)], {
      ...tagFilters,
      'attachment.attach-time': (volume) => timeText(volume.Attachments?.[0]?.AttachTime),
      'attachment.delete-on-termination': (volume) => volume.Attachments?.[0]?.DeleteOnTermination,
      'attachment.device': (volume) => volume.Attachments?.[0]?.Device,
      'attachment.instance-id': (volume) => volume.Attachments?.[0]?.InstanceId,
      'attachment.status': (volume) => volume.Attachments?.[0]?.State,
      'availability-zone': (volume) => volume.AvailabilityZone,
      'availability-zone-id': (volume) => volume.AvailabilityZoneId,
      'create-time': (volume) => timeText(volume.CreateTime),
      encrypted: (volume) => volume.Encrypted,
      'fast-restored': () => false,
      'multi-attach-enabled': () => false,
      'operator.managed': () => false,
      'operator.principal': absent,
      size: (volume) => volume.Size,
      'snapshot-id': (volume) => volume.SnapshotId,
      status: (volume) => volume.State,
      'volume-id': (volume) => volume.VolumeId,
      'volume-type': (volume) => volume.VolumeType,
    });
    return { Volumes: items, NextToken };
  },
});

export const describeVolumesModifications = operation('DescribeVolumesModifications', {
  ...listing,
  async run(input, call, _found, { rows }) {
    const itemsOf = (volume: VolumeRecord) => {
      if (volume.modification || !input.VolumeIds?.length) return modificationsOf(volume);
      throw new ServiceError(
        'InvalidVolumeModification.NotFound',
        `Modification for volume '${volume.id}' does not exist.`,
      );
    };
    const source = volumeSource(rows, call, input.VolumeIds);
    const { items, NextToken } = await listPage(input, call, source, itemsOf, {
      'modification-state': (change) => change.ModificationState,
      'original-iops': (change) => change.OriginalIops,
      'original-size': (change) => change.OriginalSize,
      'original-volume-type': (change) => change.OriginalVolumeType,
      originalMultiAttachEnabled: () => false,
      'start-time': (change) => timeText(change.StartTime),
      'target-iops': (change) => change.TargetIops,
      'target-size': (change) => change.TargetSize,
      'target-volume-type': (change) => change.TargetVolumeType,
      targetMultiAttachEnabled: () => false,
      'volume-id': (change) => change.VolumeId,
    });
    return { VolumesModifications: items, NextToken };
  },
});

/**
 * A volume is `impaired` if its creation failed, or if it is attached and could not be served after a
 * restart.
 */
export const describeVolumeStatus = operation('DescribeVolumeStatus', {
  ...listing,
  async run(input, call, _found, { rows, attachments }) {
    const isUnserved = await attachments.findImpaired();
    const statusOf = (volume: VolumeRecord): VolumeStatusItem[] => {
      const { id, zone, state, stateMessage, attachment } = volume;
      const isImpaired = state === 'error' || isUnserved(volume);
      const Description =
        stateMessage ??
        'The volume cannot be served. If its KMS key and the grant for EC2 are in order, ask the server’s operator to run: lockholm status';
      return [
        {
          VolumeId: id,
          AvailabilityZone: zone,
          AttachmentStatuses: attachment && [{ InstanceId: attachment.instanceId }],
          VolumeStatus: {
            Status: isImpaired ? 'impaired' : 'ok',
            Details: [{ Name: 'io-enabled', Status: isImpaired ? 'failed' : 'passed' }],
          },
          Events: isImpaired ? [{ EventType: 'io-enabled', Description }] : [],
        },
      ];
    };
    const source = volumeSource(rows, call, input.VolumeIds);
    const { items, NextToken } = await listPage(input, call, source, statusOf, {
      'action.code': absent,
      'action.description': absent,
      'action.event-id': absent,
      'attachment-status.instance-id': (item) => item.AttachmentStatuses?.map(({ InstanceId }) => InstanceId),
      'attachment-status.io-performance': absent,
      'availability-zone': (item) => item.AvailabilityZone,
      'event.description': (item) => item.Events?.map(({ Description }) => Description),
      'event.event-id': absent,
      'event.event-type': (item) => item.Events?.map(({ EventType }) => EventType),
      'event.not-after': absent,
      'event.not-before': absent,
      'volume-status.details-name': (item) => item.VolumeStatus?.Details?.map(({ Name }) => Name),
      'volume-status.details-status': (item) => item.VolumeStatus?.Details?.map(({ Status }) => Status),
      'volume-status.status': (item) => item.VolumeStatus?.Status,
    });
    return { VolumeStatuses: items, NextToken };
  },
});
