/** The rows for EC2, the EBS direct APIs and CloudHSM. */
import {
  api,
  attachment,
  ClusterId,
  cluster,
  KeyId,
  otherKey,
  parentVolume,
  SnapshotId,
  snapshotTime,
  specified,
  startingSnapshot,
  tags,
  VolumeId,
} from '../probes.ts';
import { ACCOUNT, EC2, OTHER_ACCOUNT } from '../site.ts';
import { ANY, date, type Entry, flag, number, requestTags } from './row.ts';

const snapshotArn = `arn:aws:ec2:us-east-1::snapshot/${SnapshotId}`;
const DryRun = true;

export const ec2Entries: readonly Entry[] = [
  [
    'ec2:DescribeVolumes',
    api('ec2:DescribeVolumes', {}, { region: 'eu-west-1' }),
    ['ec2:Region', 'eu-west-1', 'us-east-1'],
  ],
  [
    'ec2:AttachVolume',
    api('ec2:AttachVolume', { ...attachment, VolumeId, DryRun }),
    ['ec2:VolumeID', VolumeId, parentVolume],
    ['ec2:AvailabilityZone', 'us-east-1b', 'us-east-1a'],
    ['ec2:AvailabilityZoneId', 'use1-az2', 'use1-az1'],
    ['ec2:VolumeType', 'gp3', 'gp2'],
    ['ec2:ParentSnapshot', snapshotArn, SnapshotId],
    ['ec2:ResourceTag/Team', 'of-volume', 'of-snapshot'],
    ['aws:ResourceTag/Team', 'of-volume', 'of-snapshot'],
    number('ec2:VolumeSize', 8),
    number('ec2:VolumeIops', 3100),
    number('ec2:VolumeThroughput', 130),
    flag('ec2:Encrypted', false),
  ],
  [
    'the instance of ec2:AttachVolume',
    api('ec2:AttachVolume', { ...attachment, DryRun }),
    ['ec2:InstanceID', attachment.InstanceId, VolumeId],
  ],
  [
    'ec2:CreateVolume',
    api('ec2:CreateVolume', {
      AvailabilityZone: 'us-east-1a',
      Size: 1,
      Encrypted: true,
      KmsKeyId: 'alias/first',
      DryRun,
    }),
    ['ec2:KmsKeyId', KeyId, otherKey],
    flag('ec2:Encrypted', true),
  ],
  [
    'ec2:ModifyVolume',
    api('ec2:ModifyVolume', { VolumeId, Size: 9, Iops: 3200, DryRun }),
    ['ec2:Attribute', 'Iops', 'Throughput'],
    number('ec2:Attribute/Size', 9),
  ],
  [
    'ec2:CreateSnapshot',
    api('ec2:CreateSnapshot', { VolumeId, DryRun }),
    ['ec2:ParentVolume', `${EC2}:volume/${VolumeId}`, VolumeId],
    ['ec2:SourceAvailabilityZone', 'us-east-1b', 'use1-az2'],
    ['ec2:Location', 'regional', 'local'],
  ],
  [
    'the tags of a new snapshot',
    api(
      'ec2:CreateSnapshot',
      { VolumeId, ...specified('snapshot', 'requested'), DryRun },
      { action: 'ec2:CreateTags' },
    ),
    ['ec2:CreateAction', 'CreateSnapshot', 'ec2:CreateSnapshot'],
    ...requestTags,
  ],
  [
    'ec2:ModifySnapshotAttribute',
    api('ec2:ModifySnapshotAttribute', {
      SnapshotId,
      CreateVolumePermission: {
        Add: [{ UserId: '222233334444' }, { UserId: OTHER_ACCOUNT }, { Group: 'all' }],
      },
      DryRun,
    }),
    ['ec2:SnapshotID', SnapshotId, snapshotArn],
    ['ec2:ParentVolume', `${EC2}:volume/${parentVolume}`, `${EC2}:volume/${VolumeId}`],
    ['ec2:Owner', ACCOUNT, OTHER_ACCOUNT],
    ['ec2:Add/userId', OTHER_ACCOUNT, ACCOUNT],
    ['ec2:Add/group', 'all', OTHER_ACCOUNT],
    ['ec2:ResourceTag/Team', 'of-snapshot', 'of-volume'],
    date('ec2:SnapshotTime', snapshotTime),
    number('ec2:VolumeSize', 2),
  ],
  [
    'the end of sharing a snapshot',
    api('ec2:ModifySnapshotAttribute', {
      SnapshotId,
      CreateVolumePermission: { Remove: [{ UserId: '222233334444' }, { Group: 'all' }] },
      DryRun,
    }),
    ['ec2:Remove/userId', '222233334444', OTHER_ACCOUNT],
    ['ec2:Remove/group', 'all', '222233334444'],
  ],
  [
    "another account's user of a snapshot",
    api('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', SnapshotId, DryRun }, { by: 'guest' }),
    ['ec2:Owner', ACCOUNT, OTHER_ACCOUNT],
  ],
  [
    'ebs:StartSnapshot',
    startingSnapshot({ ParentSnapshotId: SnapshotId, VolumeSize: 3, Description: 'nightly' }),
    ['ebs:Description', 'nightly', 'Nightly'],
    ['ebs:ParentSnapshot', snapshotArn, SnapshotId],
    ['ebs:VolumeSize', 3, 2, 'NumericEquals'],
  ],
  [
    'cloudhsm:CreateCluster',
    api('cloudhsm:CreateCluster', { ...cluster, TagList: tags('requested') }),
    ...requestTags,
  ],
  [
    'cloudhsm:TagResource',
    api('cloudhsm:TagResource', {
      ResourceId: ClusterId,
      TagList: [{ Key: 'Site', Value: 'requested' }],
    }),
    ['aws:ResourceTag/Team', 'stored', 'other'],
    ['aws:RequestTag/Site', 'requested', 'stored'],
    ['aws:TagKeys', 'Site', 'Team', ANY],
  ],
];
