/** A valid request for each operation of EC2. They are dry runs, so none changes anything. */
import { operations } from '../../src/base/aws/shapes/ec2.ts';
import { type Sample, samplesOf, Tags } from '../platform/auth/sample-requests.ts';
import { type AnyCall, element, succeeded } from '../support/any-service.ts';

const tagged = (ResourceType: string) => ({ TagSpecifications: [{ ResourceType, Tags }] });

export async function ec2Samples(call: AnyCall): Promise<Sample[]> {
  const common = { AvailabilityZone: 'us-east-1a', Size: 1, VolumeType: 'gp3', Encrypted: true };
  const createVolume = async (more: object) =>
    element(
      succeeded(await call('ec2:CreateVolume', { ...common, ...tagged('volume'), ...more })),
      'volumeId',
    );
  const snapshot = await call('ec2:CreateSnapshot', {
    VolumeId: await createVolume({}),
    ...tagged('snapshot'),
  });
  const SnapshotId = element(succeeded(snapshot), 'snapshotId');
  const VolumeId = await createVolume({ SnapshotId });
  const both = [{ Resources: [VolumeId] }, { Resources: [SnapshotId] }];
  const permissions = [{ UserId: '111122223333' }, { Group: 'all' }];
  return samplesOf(call, {
    service: 'ec2',
    model: operations,
    built: Object.keys(operations),
    members: {
      ...common,
      ...tagged('snapshot'),
      DryRun: true,
      VolumeId,
      SnapshotId,
      SourceSnapshotId: SnapshotId,
      SourceRegion: 'us-east-1',
      InstanceId: 'i-00000001',
      CreateVolumePermission: { Add: permissions, Remove: permissions },
      Tags,
    },
    variants: { CreateVolume: [tagged('volume')], CreateTags: both, DeleteTags: both },
  });
}
