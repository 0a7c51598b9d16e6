import { ServiceError } from '@lockholm/base/errors';
import { operation } from '../dependencies.ts';
import { incorrectState } from '../errors.ts';
import { type VolumeRecord, volumeTable } from '../model/rows.ts';
import { onAttachment } from '../requests/condition-keys.ts';
import { attachmentsOf } from './shared/responses.ts';

/** EC2 API reference, "DetachVolume". It closes all connections, with or without Force. */
export const detachVolume = operation('DetachVolume', {
  on: onAttachment,
  accepts: 'all',
  audit: ['VolumeId', 'InstanceId', 'Device', 'Force'],
  readOnly: false,
  async run(input, call, found, { attachments }) {
    const { id, attachment } = found.value;
    if (attachment === undefined) throw incorrectState(`Volume '${id}' is in the 'available' state.`);
    const { InstanceId = attachment.instanceId, Device = attachment.device } = input;
    if (InstanceId !== attachment.instanceId || Device !== attachment.device)
      throw new ServiceError(
        'InvalidAttachment.NotFound',
        `The volume ${id} is not attached to instance ${InstanceId} as ${Device}`,
      );
    const volume: VolumeRecord = { ...found.value, attachment: { ...attachment, state: 'detaching' } };
    // Commit the change, and then make the volume host stop serving the volume.
    await attachments.commitAndSettle(call, volume, volumeTable.update(found, volume));
    return { ...attachmentsOf(volume)[0] };
  },
});
