import { ServiceError } from '../../../core/errors.ts';
import type { Instance } from '../../../core/shapes/ec2.ts';
import { operation } from '../ec2.ts';
import { isWellFormed } from '../resources.ts';
import { compileFilters, distinctIds } from '../rules/listing.ts';
import { onRegion } from '../rules/targets.ts';

export function requireInstanceId(id: string): void {
  if (!isWellFormed('i', id))
    throw new ServiceError(
      'InvalidInstanceID.Malformed',
      `Invalid id: "${id}". Choose any id of "i-" and 8 or 17 hexadecimal digits.`,
    );
}

/**
 * An instance id is only a name for the machine that uses a volume. Terraform checks the instance before it attaches
 * one, so every well-formed id in the request is `running`.
 */
export const describeInstances = operation('DescribeInstances', {
  on: onRegion,
  accepts: 'all',
  audit: ['InstanceIds'],
  readOnly: true,
  run({ InstanceIds = [], Filters }, call) {
    const ids = [...distinctIds(InstanceIds)];
    for (const id of ids) requireInstanceId(id);
    const isMatch = compileFilters<Instance>(
      { 'instance-id': ({ InstanceId }) => InstanceId, 'instance-state-name': ({ State }) => State?.Name },
      call,
      Filters,
    );
    const instances = ids.map(
      (InstanceId): Instance => ({ InstanceId, State: { Code: 16, Name: 'running' } }),
    );
    return {
      Reservations: instances
        .filter(isMatch)
        .map((instance) => ({ OwnerId: call.account, Instances: [instance] })),
    };
  },
});
