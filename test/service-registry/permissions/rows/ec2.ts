import {
  allow,
  type Context,
  OTHER_REGION,
  ofTagged,
  type Permission,
  type Request,
  type Row,
  row,
  TAG,
  withTag,
} from '../row.ts';
import { OTHER_ACCOUNT } from '../site.ts';
import {
  attachmentOf,
  instanceArn,
  newEncryptedSnapshot,
  snapshotArn,
  toGrant,
  viaEc2,
  volumeArn,
} from './disks.ts';

const AvailabilityZone = 'us-east-1a';
const tagged = (ResourceType: string) => ({ TagSpecifications: [{ ResourceType, Tags: [TAG] }] });

/** The permissions to create a resource with tags. `context` tells it from a source of the same type. */
const toCreateWithTags = (name: string, arn: string, context = {}): readonly Permission[] => [
  allow(`ec2:${name}`, arn, { ...withTag, ...context }),
  allow('ec2:CreateTags', arn, { ...withTag, 'ec2:CreateAction': name }),
];

/** A new image under the source's key gets the source's data key. */
const toInherit = (key: string): readonly Permission[] =>
  ['DescribeKey', 'ReEncryptFrom', 'ReEncryptTo'].map((name) => viaEc2(name, key));

/** A new image under another key is copied by a job, which needs a grant for each key. */
const toMove = (from: string, to: string): readonly Permission[] => [
  viaEc2('DescribeKey', to),
  viaEc2('GenerateDataKeyWithoutPlaintext', to),
  toGrant(from),
  toGrant(to),
];

const changeTags = (name: string): Row =>
  row(`ec2:${name}`, 'on each resource', async (site) => {
    const [volume, snapshot] = [await site.newVolume(), await site.ebs.upload({})];
    return {
      needs: [volumeArn(volume), snapshotArn(snapshot)].map((arn) => allow(`ec2:${name}`, arn, withTag)),
      send: ({ call }) => call(`ec2:${name}`, { Resources: [volume, snapshot], Tags: [TAG] }),
    };
  });

/** Returns the request that copies a snapshot from `us-east-1` to the other Region. */
const copyAcrossRegions = (id: string, ofSource: Context = {}): Request => ({
  needs: [
    allow('ec2:CopySnapshot', snapshotArn(id), ofSource),
    allow('ec2:CopySnapshot', snapshotArn('*', OTHER_REGION), { 'ec2:ParentSnapshot': snapshotArn(id) }),
  ],
  send: ({ call }) =>
    call('ec2:CopySnapshot', { SourceRegion: 'us-east-1', SourceSnapshotId: id }, { region: OTHER_REGION }),
});

export const ec2Rows: readonly Row[] = [
  row('ec2:CreateVolume', 'with tags, under a KMS key', async (site) => {
    const KmsKeyId = await site.newKey();
    return {
      needs: [
        ...toCreateWithTags('CreateVolume', volumeArn('*')),
        viaEc2('DescribeKey', KmsKeyId),
        viaEc2('GenerateDataKeyWithoutPlaintext', KmsKeyId),
      ],
      send: ({ call }) =>
        call('ec2:CreateVolume', {
          AvailabilityZone,
          Size: 1,
          Encrypted: true,
          KmsKeyId,
          ...tagged('volume'),
        }),
    };
  }),
  row('ec2:CreateVolume', 'from a snapshot, under its key', async (site) => {
    const { id, key } = await newEncryptedSnapshot(site);
    return {
      needs: [
        allow('ec2:CreateVolume', volumeArn('*')),
        allow('ec2:CreateVolume', snapshotArn(id), { ...ofTagged, 'ec2:Encrypted': 'true' }),
        ...toInherit(key),
      ],
      send: ({ call }) => call('ec2:CreateVolume', { AvailabilityZone, SnapshotId: id }),
    };
  }),
  row('ec2:CreateVolume', 'from a snapshot, under another key', async (site) => {
    const [{ id, key }, KmsKeyId] = [await newEncryptedSnapshot(site), await site.newKey()];
    return {
      needs: [
        allow('ec2:CreateVolume', volumeArn('*')),
        allow('ec2:CreateVolume', snapshotArn(id), { ...ofTagged, 'ec2:Encrypted': 'true' }),
        ...toMove(key, KmsKeyId),
      ],
      send: ({ call }) =>
        call('ec2:CreateVolume', { AvailabilityZone, SnapshotId: id, Encrypted: true, KmsKeyId }),
    };
  }),
  row('ec2:CreateSnapshot', 'with tags', async (site) => {
    const VolumeId = await site.newVolume(tagged('volume'));
    return {
      needs: [
        allow('ec2:CreateSnapshot', volumeArn(VolumeId), ofTagged),
        ...toCreateWithTags('CreateSnapshot', snapshotArn('*'), { 'ec2:ParentVolume': volumeArn(VolumeId) }),
      ],
      send: ({ call }) => call('ec2:CreateSnapshot', { VolumeId, ...tagged('snapshot') }),
    };
  }),
  row('ec2:CopySnapshot', 'with tags, under its key', async (site) => {
    const { id, key } = await newEncryptedSnapshot(site);
    return {
      needs: [
        allow('ec2:CopySnapshot', snapshotArn(id), ofTagged),
        ...toCreateWithTags('CopySnapshot', snapshotArn('*'), { 'ec2:ParentSnapshot': snapshotArn(id) }),
        ...toInherit(key),
      ],
      send: ({ call }) =>
        call('ec2:CopySnapshot', { SourceRegion: 'us-east-1', SourceSnapshotId: id, ...tagged('snapshot') }),
    };
  }),
  row('ec2:CopySnapshot', 'under another key', async (site) => {
    const [{ id, key }, KmsKeyId] = [await newEncryptedSnapshot(site), await site.newKey()];
    return {
      needs: [
        allow('ec2:CopySnapshot', snapshotArn(id), ofTagged),
        allow('ec2:CopySnapshot', snapshotArn('*'), { 'ec2:ParentSnapshot': snapshotArn(id) }),
        ...toMove(key, KmsKeyId),
      ],
      send: ({ call }) =>
        call('ec2:CopySnapshot', {
          SourceRegion: 'us-east-1',
          SourceSnapshotId: id,
          Encrypted: true,
          KmsKeyId,
        }),
    };
  }),
  row('ec2:CopySnapshot', 'to another Region', async (site) =>
    copyAcrossRegions(await site.ebs.upload({}, { Tags: [TAG] }), ofTagged),
  ),
  row('ec2:CopySnapshot', 'of a missing snapshot, to another Region', () => ({
    ...copyAcrossRegions('snap-0123456789abcdef0'),
    error: 'InvalidSnapshot.NotFound',
  })),
  row('ec2:AttachVolume', 'under a KMS key', async (site) => {
    const KmsKeyId = await site.newKey();
    const input = attachmentOf(await site.newVolume({ Encrypted: true, KmsKeyId }));
    return {
      needs: [
        allow('ec2:AttachVolume', volumeArn(input.VolumeId)),
        allow('ec2:AttachVolume', instanceArn(input.InstanceId)),
        toGrant(KmsKeyId),
      ],
      send: ({ call }) => call('ec2:AttachVolume', input),
    };
  }),
  row('ec2:DetachVolume', 'without naming the instance', async (site) => {
    const input = attachmentOf(await site.newVolume());
    await site.must('ec2:AttachVolume', input);
    return {
      needs: [volumeArn(input.VolumeId), instanceArn(input.InstanceId)].map((arn) =>
        allow('ec2:DetachVolume', arn),
      ),
      send: ({ call }) => call('ec2:DetachVolume', { VolumeId: input.VolumeId }),
    };
  }),
  row('ec2:ModifyVolume', 'before and after the change', async (site) => {
    const VolumeId = await site.newVolume();
    return {
      needs: ['1', '2'].map((size) =>
        allow('ec2:ModifyVolume', volumeArn(VolumeId), { 'ec2:VolumeSize': size }),
      ),
      send: ({ call }) => call('ec2:ModifyVolume', { VolumeId, Size: 2 }),
    };
  }),
  row('ec2:ModifyVolume', 'for each attribute', async (site) => {
    const VolumeId = await site.newVolume();
    return {
      needs: ['Size', 'VolumeType'].map((name) =>
        allow('ec2:ModifyVolume', volumeArn(VolumeId), { 'ec2:Attribute': name }),
      ),
      send: ({ call }) => call('ec2:ModifyVolume', { VolumeId, Size: 2, VolumeType: 'gp3' }),
    };
  }),
  ...(['Add', 'Remove'] as const).map((change) =>
    row('ec2:ModifySnapshotAttribute', `for each account in ${change}`, async (site) => {
      const SnapshotId = await site.ebs.upload({});
      const accounts = [OTHER_ACCOUNT, '444455556666'];
      const CreateVolumePermission = { [change]: accounts.map((UserId) => ({ UserId })) };
      return {
        needs: accounts.map((id) =>
          allow('ec2:ModifySnapshotAttribute', snapshotArn(SnapshotId), { [`ec2:${change}/userId`]: id }),
        ),
        send: ({ call }) => call('ec2:ModifySnapshotAttribute', { SnapshotId, CreateVolumePermission }),
      };
    }),
  ),
  changeTags('CreateTags'),
  changeTags('DeleteTags'),
  row('ec2:ModifyEbsDefaultKmsKeyId', 'with the key', async (site) => {
    const KmsKeyId = await site.newKey();
    return {
      needs: [allow('ec2:ModifyEbsDefaultKmsKeyId', '*'), viaEc2('DescribeKey', KmsKeyId)],
      send: ({ call }) => call('ec2:ModifyEbsDefaultKmsKeyId', { KmsKeyId }),
    };
  }),
];
