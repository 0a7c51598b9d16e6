import type { ModifyVolumeRequest } from '../../../core/shapes/ec2.ts';
import { operation } from '../ec2.ts';
import { invalidValue } from '../errors.ts';
import { requireReady } from '../new-image.ts';
import { modificationsOf } from '../responses.ts';
import { attributeKeys, onVolume } from '../rules/targets.ts';
import { performanceOf, requireValidVolume } from '../rules/volume-types.ts';
import { reserveStorage } from '../storage-limit.ts';
import { volumeTable } from '../tables.ts';

const members = ['VolumeId', 'Size', 'VolumeType', 'Iops', 'Throughput', 'MultiAttachEnabled'] as const;

/** EC2 API reference, "ModifyVolume". There is no waiting period between modifications. */
export const modifyVolume = operation('ModifyVolume', {
  on: onVolume(({ Size, VolumeType, Iops, Throughput }: ModifyVolumeRequest, volume) => ({
    ...attributeKeys({ Size, VolumeType, Iops, Throughput }),
    // Policies see the requested values, so that a limit on new volumes cannot be evaded by growing one.
    'ec2:volumesize': Size ?? volume?.size,
    'ec2:volumetype': VolumeType ?? volume?.performance.type,
    'ec2:volumeiops': Iops ?? volume?.performance.iops,
    'ec2:volumethroughput': Throughput ?? volume?.performance.throughput,
  })),
  accepts: members,
  audit: members,
  readOnly: false,
  async run(input, call, found, ec2) {
    const before = found.value;
    requireReady(before);
    const { Size: size = before.size } = input;
    if (size < before.size) throw invalidValue('New size cannot be smaller than existing size');
    const performance = performanceOf(input, size, before.performance);
    requireValidVolume(input, size, performance);
    const modification = { size: before.size, performance: before.performance, started: call.time };
    const volume = { ...before, size, performance, modification };
    using _ = await reserveStorage(ec2, call, size - before.size);
    await ec2.attachments.commitAndSettle(call, volume, volumeTable.update(found, volume));
    return { VolumeModification: modificationsOf(volume)[0] };
  },
});
