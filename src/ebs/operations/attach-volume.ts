import { randomBytes } from '@lockholm/base/crypto/random';
import { ServiceError } from '@lockholm/base/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import { operation } from '../dependencies.ts';
import { invalidValue } from '../errors.ts';
import { SALT_SIZE } from '../lifecycle/attachments.ts';
import { Undo } from '../lifecycle/cleanup.ts';
import { requireReady } from '../lifecycle/new-image.ts';
import { openKey } from '../model/data-keys.ts';
import { type Attachment, deviceRowId, deviceTable, slotTable, volumeTable } from '../model/rows.ts';
import { onAttachment } from '../requests/condition-keys.ts';
import { arnOf, newId } from '../resources.ts';
import { requireInstanceId } from './describe-instances.ts';
import { attachmentsOf } from './shared/responses.ts';

/** EC2 API reference, "AttachVolume". The instance and the device are names that the caller chooses. */
export const attachVolume = operation('AttachVolume', {
  on: onAttachment,
  accepts: ['VolumeId', 'InstanceId', 'Device'],
  audit: ['VolumeId', 'InstanceId', 'Device'],
  readOnly: false,
  async run({ InstanceId: instanceId, Device: device }, call, found, ec2) {
    const { id, dataKey } = found.value;
    requireInstanceId(instanceId);
    if (!/^(?:\/dev\/)?[a-z0-9]{1,32}$/.test(device))
      throw invalidValue('The device must be a name such as /dev/sdf.');
    requireReady(found.value);
    if (found.value.attachment)
      throw new ServiceError('VolumeInUse', `${id} is already attached to an instance`);
    const deviceId = deviceRowId(call, { instanceId, device });
    if (await ec2.rows.get(deviceTable, deviceId))
      throw invalidValue(`Attachment point ${device} is already in use`);
    // Take one of the numbered slots that limit an account's attachments.
    using reserved = await ec2.attachments.reserve(call.account);
    // If the call fails, `undo` retires the KMS grants that it has created.
    await using undo = new Undo(ec2, call);
    const grants = await undo.createGrants(call.caller, dataKey);
    using key = await openKey(ec2, dataKey, arnOf(found.value));
    const salt = randomBytes(SALT_SIZE).toString('base64');
    const attachment: Attachment = {
      id: newId('attach'),
      instanceId,
      device,
      time: call.time,
      state: 'attached',
      salt,
      grants,
      slot: reserved.slot,
      keyHolders: [],
    };
    const volume = { ...found.value, attachment };
    await call.commit(
      joinChanges(
        volumeTable.update(found, volume),
        deviceTable.insert(deviceId, { volumeId: id }),
        slotTable.insert(reserved.slot, { volumeId: id }),
        undo.cancel,
      ),
    );
    // Ask the volume host to serve the volume. If that fails, the request is repeated in the background.
    await ec2.attachments.serve(volume, attachment, key.bytes).catch(() => void ec2.attachments.reconcile());
    return { ...attachmentsOf(volume)[0], State: 'attaching' as const };
  },
});
