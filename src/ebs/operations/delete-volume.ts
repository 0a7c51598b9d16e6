import { ServiceError } from '@lockholm/base/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import { operation } from '../dependencies.ts';
import { imagesAndGrantsOf, scheduleRemoval } from '../lifecycle/cleanup.ts';
import { storeDefaults } from '../model/defaults.ts';
import { volumeTable } from '../model/rows.ts';
import { onVolume } from '../requests/condition-keys.ts';

/** EC2 API reference, "DeleteVolume". A background job then removes the volume's disk image. */
export const deleteVolume = operation('DeleteVolume', {
  on: onVolume(),
  accepts: 'all',
  audit: ['VolumeId'],
  readOnly: false,
  async run(_input, call, found, { rows }) {
    const { id, attachment } = found.value;
    if (attachment)
      throw new ServiceError('VolumeInUse', `Volume ${id} is currently attached to ${attachment.instanceId}`);
    await storeDefaults(rows, call);
    await call.commit(
      joinChanges(
        volumeTable.delete(found),
        scheduleRemoval(call, imagesAndGrantsOf(found.value), call.time),
      ),
    );
  },
});
