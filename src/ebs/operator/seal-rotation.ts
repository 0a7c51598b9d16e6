/**
 * Revokes the connection keys (TLS pre-shared keys) of attached volumes when the seal is rotated after a
 * theft of the server.
 *
 * The attacker has the data key and the salt from which these keys are derived, and could derive every future
 * connection key too, so the salt is replaced as well. A routine rotation leaves the keys alone, because
 * replacing them disconnects every mounted volume.
 */

import { randomBytes } from '@lockholm/base/crypto/random';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { joinChanges, type Renewer } from '@lockholm/platform/database/table';
import type { Ec2 } from '../dependencies.ts';
import { SALT_SIZE } from '../lifecycle/attachments.ts';
import { scheduleFor } from '../lifecycle/cleanup.ts';
import { withAllKeysRevoked } from '../model/key-holders.ts';
import { type VolumeRecord, volumeTable } from '../model/rows.ts';
import { arnOf } from '../resources.ts';

export const connectionKeyRenewer: Renewer<VolumeRecord, Ec2> = {
  async renew(stored, { isStolen, sealGeneration }, { events, wakeJobs }) {
    const { value: volume } = stored;
    if (!isStolen || volume.attachment?.state !== 'attached') return;
    // `sealGeneration` numbers the rotations. Skip a volume that this rotation has already handled.
    if (volume.attachment.sealGeneration === sealGeneration) return;
    const salt = randomBytes(SALT_SIZE).toString('base64');
    const attachment = { ...withAllKeysRevoked(volume.attachment), salt, sealGeneration };
    const event = events.begin();
    const change = joinChanges(
      volumeTable.update(stored, { ...volume, attachment }),
      scheduleFor('settle-volume', volume, event.time),
    );
    await events.commit(change, {
      ...event,
      account: volume.account,
      region: volume.region,
      name: 'RevokeAllVolumeConnections',
      resources: [arnOf(volume)],
      additionalEventData: { sealGeneration },
    });
    wakeJobs();
  },
  /** Returns why the revocation is not finished yet, or undefined if it is finished. */
  async findDelay({ rows }) {
    for await (const { value } of scanAll(rows, volumeTable, ''))
      if (value.attachment?.sealGeneration !== undefined && value.attachment.revoking?.length)
        return `the volume host has not closed the connections of ${value.id} yet`;
    return undefined;
  },
};
