import { hash } from 'node:crypto';
import { blockOf, putInput } from '../../../support/ebs.ts';
import { allow, type Row, row, TAG, withTag } from '../row.ts';
import type { Site } from '../site.ts';
import { newEncryptedSnapshot, ofImage, snapshotArn, viaEc2 } from './disks.ts';

async function startEncrypted(site: Site) {
  const key = await site.newKey();
  const { SnapshotId } = await site.ebs.json('StartSnapshot', {
    VolumeSize: 1,
    Encrypted: true,
    KmsKeyArn: key,
  });
  return { SnapshotId, toDecrypt: viaEc2('Decrypt', key, ofImage(SnapshotId)) };
}

export const ebsRows: readonly Row[] = [
  row('ebs:StartSnapshot', 'with tags, under a KMS key', async (site) => {
    const KmsKeyArn = await site.newKey();
    return {
      needs: [
        allow('ebs:StartSnapshot', snapshotArn('*'), withTag),
        allow('ec2:CreateTags', snapshotArn('*'), { ...withTag, 'ec2:CreateAction': 'StartSnapshot' }),
        viaEc2('DescribeKey', KmsKeyArn),
        viaEc2('GenerateDataKeyWithoutPlaintext', KmsKeyArn),
      ],
      send: ({ ebs }) =>
        ebs.send('StartSnapshot', { VolumeSize: 1, Encrypted: true, KmsKeyArn, Tags: [TAG] }),
    };
  }),
  row('ebs:StartSnapshot', 'with a parent', async (site) => {
    const { id, key } = await newEncryptedSnapshot(site);
    return {
      needs: [
        allow('ebs:StartSnapshot', snapshotArn(id)),
        { ...allow('ebs:StartSnapshot', snapshotArn('*')), unless: { 'ec2:SnapshotID': id } },
        viaEc2('DescribeKey', key),
        viaEc2('ReEncryptFrom', key, ofImage(id)),
        viaEc2('ReEncryptTo', key),
      ],
      send: ({ ebs }) => ebs.send('StartSnapshot', { VolumeSize: 1, ParentSnapshotId: id }),
    };
  }),
  row('ebs:PutSnapshotBlock', 'under a KMS key', async (site) => {
    const { SnapshotId, toDecrypt } = await startEncrypted(site);
    return {
      needs: [allow('ebs:PutSnapshotBlock', snapshotArn(SnapshotId)), toDecrypt],
      send: ({ ebs }) => ebs.send('PutSnapshotBlock', putInput(SnapshotId, 0, blockOf('data'))),
    };
  }),
  row('ebs:CompleteSnapshot', 'with a checksum, under a KMS key', async (site) => {
    const { SnapshotId, toDecrypt } = await startEncrypted(site);
    await site.ebs.json('PutSnapshotBlock', putInput(SnapshotId, 0, blockOf('data')));
    const checksum = {
      Checksum: hash('sha256', hash('sha256', blockOf('data'), 'buffer'), 'base64'),
      ChecksumAlgorithm: 'SHA256',
      ChecksumAggregationMethod: 'LINEAR',
    };
    return {
      needs: [allow('ebs:CompleteSnapshot', snapshotArn(SnapshotId)), toDecrypt],
      send: ({ ebs }) => ebs.send('CompleteSnapshot', { SnapshotId, ChangedBlocksCount: 1, ...checksum }),
    };
  }),
  row('ebs:GetSnapshotBlock', 'under a KMS key', async (site) => {
    const { id: SnapshotId, key } = await newEncryptedSnapshot(site);
    const [block] = (await site.ebs.json('ListSnapshotBlocks', { SnapshotId })).Blocks;
    return {
      needs: [
        allow('ebs:GetSnapshotBlock', snapshotArn(SnapshotId)),
        viaEc2('Decrypt', key, ofImage(SnapshotId)),
      ],
      send: ({ ebs }) => ebs.send('GetSnapshotBlock', { SnapshotId, ...block }),
    };
  }),
  row('ebs:ListChangedBlocks', 'on both snapshots', async (site) => {
    const FirstSnapshotId = await site.ebs.upload({});
    const SecondSnapshotId = await site.ebs.upload({ 0: 'data' }, { ParentSnapshotId: FirstSnapshotId });
    return {
      needs: [FirstSnapshotId, SecondSnapshotId].map((id) => allow('ebs:ListChangedBlocks', snapshotArn(id))),
      send: ({ ebs }) => ebs.send('ListChangedBlocks', { FirstSnapshotId, SecondSnapshotId }),
    };
  }),
];
