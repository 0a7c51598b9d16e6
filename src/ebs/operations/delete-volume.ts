import { ServiceError } from '@lockholm/base/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import { imagesAndGrantsOf, scheduleRemoval } from '../cleanup.ts';
import { operation } from '../ec2.ts';
import { onVolume } from '../rules/targets.ts';
import { volumeTable } from '../tables.ts';

/** EC2 API reference, "DeleteVolume". A background job then removes the volume's disk image. */
export const deleteVolume = operation('DeleteVolume', {
  on: onVolume(),
  accepts: 'all',
  audit: ['VolumeId'],
  readOnly: false,
  async run(_input, call, found) {
    const { id, attachment } = found.value;
    if (attachment)
      throw new ServiceError('VolumeInUse', `Volume ${id} is currently attached to ${attachment.instanceId}`);
    await call.commit(
      joinChanges(
        volumeTable.delete(found),
        scheduleRemoval(call, imagesAndGrantsOf(found.value), call.time),
      ),
    );
  },
});
