/**
 * A minimal DescribeInstances for tools that look up an instance before they attach a volume. Lockholm runs
 * no instances.
 */

import type { Instance, InstanceBlockDeviceMapping } from '@lockholm/base/aws/shapes/ec2';
import { ServiceError } from '@lockholm/base/errors';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { operation } from '../dependencies.ts';
import { deviceTable } from '../model/rows.ts';
import { onRegion } from '../requests/condition-keys.ts';
import { findVolume, isWellFormed, rowId } from '../resources.ts';
import { compileFilters, distinctIds, MAX_ROWS } from './shared/paging.ts';

export function requireInstanceId(id: string): void {
  if (!isWellFormed('i', id))
    throw new ServiceError(
      'InvalidInstanceID.Malformed',
      `Invalid id: "${id}". Choose any id of "i-" and 8 or 17 hexadecimal digits.`,
    );
}

/**
 * Reports every well-formed id in the request as a `running` instance. An instance id is only a name for the
 * machine that uses a volume, and Terraform checks the instance before it attaches one.
 */
export const describeInstances = operation('DescribeInstances', {
  on: onRegion,
  accepts: 'all',
  audit: ['InstanceIds'],
  readOnly: true,
  async run({ InstanceIds = [], Filters }, call, _found, { rows }) {
    const ids = [...distinctIds(InstanceIds)];
    for (const id of ids) requireInstanceId(id);
    const isMatch = compileFilters<Instance>(
      { 'instance-id': ({ InstanceId }) => InstanceId, 'instance-state-name': ({ State }) => State?.Name },
      call,
      Filters,
    );
    const instances = await Array.fromAsync(ids, async (InstanceId): Promise<Instance> => {
      await call.budget.nextItem();
      return {
        InstanceId,
        State: { Code: 16, Name: 'running' },
        BlockDeviceMappings: await devicesOf(rows, call, InstanceId),
      };
    });
    return {
      Reservations: instances
        .filter(isMatch)
        .map((instance) => ({ OwnerId: call.account, Instances: [instance] })),
    };
  },
});

/**
 * Returns the volumes attached to an instance. Kubernetes' EBS CSI driver reads them to see whether an
 * earlier AttachVolume succeeded.
 */
async function devicesOf(
  rows: Rows,
  call: ServiceCall,
  instanceId: string,
): Promise<InstanceBlockDeviceMapping[]> {
  const devices = await rows.scan(deviceTable, rowId(call, `${instanceId}/`), { limit: MAX_ROWS });
  const mappings: InstanceBlockDeviceMapping[] = [];
  for (const { volumeId: VolumeId } of devices.map(({ value }) => value)) {
    const attachment = (await findVolume(rows, call, VolumeId))?.value.attachment;
    // The volume may have been detached since the scan.
    if (attachment?.instanceId !== instanceId) continue;
    const { device: DeviceName, state: Status, time: AttachTime } = attachment;
    mappings.push({ DeviceName, Ebs: { VolumeId, Status, AttachTime, DeleteOnTermination: false } });
  }
  return mappings;
}
