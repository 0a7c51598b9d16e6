import type { ModifyVolumeRequest } from '@lockholm/base/aws/shapes/ec2';
import { operation } from '../dependencies.ts';
import { invalidValue } from '../errors.ts';
import { requireReady } from '../lifecycle/new-image.ts';
import { type VolumeRecord, volumeTable } from '../model/rows.ts';
import { performanceOf, requireValidVolume } from '../model/volume-types.ts';
import { attributeKeys, eachValueOf, type Keys, onVolume, sizeKeys } from '../requests/condition-keys.ts';
import { modificationsOf } from './shared/responses.ts';

const members = ['VolumeId', 'Size', 'VolumeType', 'Iops', 'Throughput', 'MultiAttachEnabled'] as const;

/** EC2 API reference, "ModifyVolume". There is no waiting period between modifications. */
export const modifyVolume = operation('ModifyVolume', {
  on: onVolume(viewsOf),
  accepts: members,
  audit: members,
  readOnly: false,
  async run(input, call, found, ec2) {
    const before = found.value;
    requireReady(before);
    const { size, performance } = resultOf(input, before);
    if (size < before.size) throw invalidValue('New size cannot be smaller than existing size');
    requireValidVolume(input, size, performance);
    const modification = { size: before.size, performance: before.performance, started: call.time };
    const volume = { ...before, size, performance, modification };
    // Commit the change, and then grow the disk image on the volume host.
    await ec2.attachments.commitAndSettle(call, volume, volumeTable.update(found, volume));
    return { VolumeModification: modificationsOf(volume)[0] };
  },
});

function resultOf(input: ModifyVolumeRequest, before: VolumeRecord) {
  const { Size: size = before.size } = input;
  return { size, performance: performanceOf(input, size, before.performance) };
}

/**
 * Returns the sets of condition keys to authorize. Policies must allow the volume both before and after the
 * change, or a modification could evade a Deny.
 */
function viewsOf(input: ModifyVolumeRequest, volume: VolumeRecord | undefined): readonly Keys[] {
  const { Size, VolumeType, Iops, Throughput } = input;
  const result = volume && sizeKeys(resultOf(input, volume));
  return eachValueOf(attributeKeys({ Size, VolumeType, Iops, Throughput }), ['ec2:attribute']).flatMap(
    (keys) => [keys, { ...keys, ...result }],
  );
}
