/** Attempts to pass a Deny, and to make a call that cannot be journalled. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { element } from '../support/any-service.ts';
import { OTHER } from './direct/site.ts';
import {
  allowed,
  attachment,
  copyOf,
  denied,
  ebs,
  ec2,
  KmsKeyId,
  outcome,
  refused,
  secret,
  site,
  tagged,
  ZONE,
} from './target.ts';

test('a Deny sees a new volume or snapshot as it will be', async () => {
  const large = await ebs.upload({}, { VolumeSize: 5 });
  await site.kms('CreateAlias', { AliasName: 'alias/other-name', TargetKeyId: KmsKeyId });
  const VolumeId = await site.newVolume();
  const one = { ...ZONE, Size: 1 };
  const clear = { Bool: { 'ec2:Encrypted': false } };
  const cases: [action: string, condition: object, ...inputs: object[]][] = [
    ['CreateVolume', clear, one, { ...ZONE, SnapshotId: large }],
    ['CreateVolume', { NumericGreaterThan: { 'ec2:VolumeSize': 4 } }, { ...ZONE, SnapshotId: large }],
    ['CreateVolume', { StringEquals: { 'ec2:VolumeType': 'gp2' } }, one],
    ['CreateVolume', { NumericEquals: { 'ec2:VolumeIops': 3000 } }, { ...one, VolumeType: 'gp3' }],
    [
      'CreateVolume',
      { ArnLike: { 'ec2:ParentSnapshot': `arn:aws:ec2:*::snapshot/${large}` } },
      { ...ZONE, SnapshotId: large },
    ],
    [
      'CreateVolume',
      { StringEquals: { 'ec2:AvailabilityZone': 'us-east-1a' } },
      { Size: 1, AvailabilityZoneId: 'use1-az1' },
    ],
    [
      'CreateVolume',
      { StringEquals: { 'ec2:KmsKeyId': KmsKeyId } },
      { ...one, Encrypted: true, KmsKeyId: 'alias/other-name' },
      { ...ZONE, SnapshotId: secret },
    ],
    [
      'CreateVolume',
      { StringEquals: { 'aws:RequestTag/team': 'red' } },
      { ...one, ...tagged('volume', 'TEAM') },
    ],
    ['CreateSnapshot', clear, { VolumeId }],
    ['CopySnapshot', clear, copyOf(large)],
  ];
  for (const [action, condition, ...inputs] of cases) {
    const user = await denied(
      `ec2:${action}`,
      condition,
      `arn:aws:ec2:*:*:${action === 'CreateVolume' ? 'volume' : 'snapshot'}/*`,
    );
    for (const input of inputs) await refused(action, input, user);
  }
  const untagged = await denied('ec2:CreateTags', { Null: { 'ec2:CreateAction': false } });
  await refused('CreateVolume', { ...one, ...tagged('volume') }, untagged);
  await refused('CreateSnapshot', { VolumeId, ...tagged('snapshot') }, untagged);
  await refused('CopySnapshot', { ...copyOf(large), ...tagged('snapshot') }, untagged);
  const start = { VolumeSize: 1, Tags: [{ Key: 'team' }] };
  assert.equal((await ebs.send('StartSnapshot', start, untagged)).status, 403);
  await allowed('CreateTags', { Resources: [VolumeId], Tags: [{ Key: 'team' }] }, untagged);
});

test('a Deny by tag protects the source of a copy, and the tag itself', async () => {
  const VolumeId = await site.newVolume(tagged('volume'));
  const SnapshotId = element(await ec2('CreateSnapshot', { VolumeId, ...tagged('snapshot') }), 'snapshotId');
  for (const prefix of ['aws', 'ec2']) {
    const user = await denied('ec2:*', { StringEquals: { [`${prefix}:ResourceTag/team`]: 'red' } });
    await refused('CreateSnapshot', { VolumeId }, user);
    await refused('AttachVolume', attachment(VolumeId), user);
    await refused('CreateVolume', { ...ZONE, SnapshotId }, user);
    await refused('CopySnapshot', copyOf(SnapshotId), user);
    await refused('DeleteTags', { Resources: [secret, VolumeId] }, user);
  }
  const user = await denied('ec2:DeleteTags', { 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'team' } });
  await refused('DeleteTags', { Resources: [VolumeId] }, user);
});

test('an allowed account carries no other into a share', async () => {
  const user = await denied('ec2:ModifySnapshotAttribute', { StringNotEquals: { 'ec2:Add/userId': OTHER } });
  const input = { SnapshotId: await ebs.upload({}), OperationType: 'add', UserIds: [OTHER] };
  await allowed('ModifySnapshotAttribute', input, user);
  await refused('ModifySnapshotAttribute', { ...input, UserIds: [OTHER, '222233334444'] }, user);
  const CreateVolumePermission = { Add: [{ UserId: '222233334444' }] };
  await refused('ModifySnapshotAttribute', { ...input, CreateVolumePermission }, user);
});

test('ModifyVolume: a Deny on what a volume is cannot be passed by asking for something else', async () => {
  const VolumeId = await site.newVolume({ VolumeType: 'standard' });
  const user = await denied('ec2:ModifyVolume', { StringEquals: { 'ec2:VolumeType': 'standard' } });
  await refused('ModifyVolume', { VolumeId, VolumeType: 'gp2' }, user);
});

test('ModifyVolume: a Deny sees the result, with its defaults', async () => {
  const VolumeId = await site.newVolume();
  for (const [key, limit, change] of [
    ['ec2:VolumeSize', 1, { Size: 2 }],
    ['ec2:VolumeIops', 1000, { VolumeType: 'gp3' }],
    ['ec2:VolumeIops', 1000, { Size: 1000 }],
    ['ec2:VolumeThroughput', 100, { VolumeType: 'gp3' }],
  ] as const) {
    const user = await denied('ec2:ModifyVolume', { NumericGreaterThan: { [key]: limit } });
    await refused('ModifyVolume', { VolumeId, ...change }, user);
  }
});

test('ModifyVolume: an allowed attribute carries no other along', async () => {
  const VolumeId = await site.newVolume({ VolumeType: 'gp3' });
  const user = await denied('ec2:ModifyVolume', { StringNotEquals: { 'ec2:Attribute': 'Iops' } });
  await allowed('ModifyVolume', { VolumeId, Iops: 4000 }, user);
  await refused('ModifyVolume', { VolumeId, Iops: 5000, Size: 2 }, user);
});

test('hostile ids are errors of the client', async () => {
  for (const id of [
    'vol-\0',
    'snap-\0',
    'vol-\u{ffff}<',
    `vol-${'a'.repeat(100_000)}`,
    `snap-${'a'.repeat(100_000)}`,
    '',
    '../x',
  ])
    for (const [name, input] of Object.entries({
      'ec2:DeleteVolume': { VolumeId: id },
      'ec2:DeleteSnapshot': { SnapshotId: id },
      'ec2:CreateTags': { Resources: [id], Tags: [{ Key: 'a' }] },
      'ec2:DescribeVolumes': { VolumeIds: [id] },
      'ec2:AttachVolume': { VolumeId: 'vol-00000000', InstanceId: id, Device: id },
      'ec2:CreateVolume': { ...ZONE, SnapshotId: id },
      'ec2:ModifyEbsDefaultKmsKeyId': { KmsKeyId: id },
      'lockholm:GetVolumeConnection': { VolumeId: id },
    })) {
      const { status, text } = await site.call(name, input);
      assert.ok(status >= 400 && status < 500, `${name} ${id.slice(0, 9)}: ${text.slice(0, 300)}`);
    }
});

test('a call that names many resources gets an answer', async () => {
  const ids = Array.from({ length: 1000 }, (_, i) => `vol-${String(i).padStart(17, '0')}`);
  const tag = (Resources: string[]) => outcome('CreateTags', { Resources, Tags: [{ Key: 'a' }] });
  assert.equal(await tag(ids.slice(0, 150)), 'InvalidVolume.NotFound');
  assert.equal(await tag(ids), 'InvalidParameterValue');
  assert.equal(await tag(ids.slice(0, 150).map((id) => id.padEnd(200, '0'))), 'InvalidID');
});
