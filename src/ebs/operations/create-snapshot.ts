/** EC2's CreateSnapshot operation, which makes a read-only clone of a volume's disk image. */

import type { CreateSnapshotRequest } from '@lockholm/base/aws/shapes/ec2';
import { joinChanges } from '@lockholm/platform/database/table';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { type Ec2, operation } from '../dependencies.ts';
import { unsupported } from '../errors.ts';
import { Undo } from '../lifecycle/cleanup.ts';
import { cloneImage, requireQuota, requireReady } from '../lifecycle/new-image.ts';
import { descentFrom } from '../model/provenance.ts';
import { GIB, type SnapshotRecord, snapshotTable, volumeTable } from '../model/rows.ts';
import { specifiedTags, validText } from '../model/tags.ts';
import { snapshotTarget, volumeTarget, withTagging } from '../requests/condition-keys.ts';
import { findVolume, newId, rowId, volumeResource } from '../resources.ts';
import { snapshotOf } from './shared/responses.ts';

/**
 * EC2 API reference, "CreateSnapshot". The snapshot has every write that was acknowledged before the call.
 */
export const createSnapshot = operation('CreateSnapshot', {
  on: plan,
  accepts: ['VolumeId', 'Description', 'Location', 'TagSpecifications'],
  audit: ['VolumeId', 'Description', 'TagSpecifications'],
  readOnly: false,
  async run({ Description = '', Location }, call, { id, tags, volume }, ec2) {
    const { account, region, id: volumeId, pool, dataKey } = volume.value;
    if (Location === 'local') throw unsupported('A snapshot in a Local Zone');
    const description = validText('The description', Description, 255);
    requireReady(volume.value);
    await requireQuota(ec2, call, id);
    // If the call fails, `undo` removes the disk image that it has created.
    await using undo = new Undo(ec2, call);
    await undo.addImages(id);
    await cloneImage(ec2, volume.value.account, volume, { id, frozen: true, size: undefined });
    // Take the size from the image, which is smaller than the volume's recorded size while the volume is
    // growing.
    const size = (await ec2.volumeHost.call('describe', { id })).size / GIB;
    const snapshot: SnapshotRecord = {
      account,
      region,
      id,
      pool,
      size,
      created: call.time,
      // The sources of the content, for the custody report.
      earlier: descentFrom(volume.value),
      tags,
      ...(dataKey && { dataKey }),
      state: 'ready',
      volumeId,
      description,
      sharedWith: [],
    };
    call.record.responseElements = { snapshotId: id };
    await call.commit(
      joinChanges(snapshotTable.insert(rowId(call, id), snapshot), volumeTable.expect(volume), undo.cancel),
    );
    // The snapshot is already complete, but the response says `pending`, as on AWS.
    return snapshotOf({ ...snapshot, state: 'pending' });
  },
});

/** Looks up the volume, chooses the snapshot's id, and lists the permissions to check. */
async function plan(
  { VolumeId, TagSpecifications, Location = 'regional' }: CreateSnapshotRequest,
  call: ServiceCall,
  { rows }: Ec2,
  action: string,
) {
  const found = await findVolume(rows, call, VolumeId);
  const id = newId('snap');
  const tags = specifiedTags('snapshot', TagSpecifications);
  const keys = {
    'ec2:encrypted': found?.value.dataKey !== undefined,
    'ec2:location': Location,
    'ec2:parentvolume': volumeResource.arn(call, VolumeId),
    'ec2:sourceavailabilityzone': found?.value.zone,
    'ec2:volumesize': found?.value.size,
  };
  return {
    resolved: () => ({ id, tags, volume: volumeResource.require(found, VolumeId) }),
    targets: [
      volumeTarget(action, call, VolumeId, found?.value),
      ...withTagging(snapshotTarget(action, call, id, undefined, { keys, added: tags }), tags),
    ],
  };
}
