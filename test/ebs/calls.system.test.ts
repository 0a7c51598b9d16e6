/** EC2's calls for volumes and snapshots as a stock client sees them, and their use of KMS. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { filesIn } from '../backup/site.ts';
import { policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { clientEnvironment } from '../system/clients/environment.ts';
import { type BotoCaller, startBoto } from './boto.ts';
import { OTHER, startVolumeSite } from './direct/site.ts';

await requirePrograms('python-clients');
const site = await startVolumeSite();
const { call: ec2, stop } = startBoto(site.server());
after(() => {
  stop();
  return site[Symbol.asyncDispose]();
});
const OWN = '000000000000';
const other = site.other.credentials;
const empty = { AvailabilityZone: 'us-east-1a', Size: 1 };
const place = { InstanceId: 'i-00000001', Device: '/dev/sdf' };

const refused = (code: string, ...call: Parameters<typeof ec2>) =>
  assert.rejects(ec2(...call), { code }, JSON.stringify(call));
const describe = async (id: string, as?: BotoCaller) =>
  (await ec2('DescribeVolumes', { VolumeIds: [id] }, as)).Volumes[0];
const describeSnapshot = async (id: string, as?: BotoCaller) =>
  (await ec2('DescribeSnapshots', { SnapshotIds: [id] }, as)).Snapshots[0];
const devicesOf = async (id: string, as?: BotoCaller) =>
  (await ec2('DescribeInstances', { InstanceIds: [id] }, as)).Reservations[0].Instances[0]
    .BlockDeviceMappings;
const grantsOf = async (KeyId: string) => (await site.kms('ListGrants', { KeyId })).Grants;
const keyArnOf = async (KeyId: string) => (await site.kms('DescribeKey', { KeyId })).KeyMetadata.Arn;

async function create(input: object = {}, as: BotoCaller = {}): Promise<string> {
  const { VolumeId } = await ec2(
    'CreateVolume',
    { ...empty, AvailabilityZone: `${as.region ?? 'us-east-1'}a`, ...input },
    as,
  );
  await ec2('wait VolumeAvailable', { VolumeIds: [VolumeId] }, as);
  return VolumeId;
}

async function completed(name: string, input: object, as?: BotoCaller): Promise<string> {
  const { SnapshotId } = await ec2(name, input, as);
  await ec2('wait SnapshotCompleted', { SnapshotIds: [SnapshotId] }, as);
  return SnapshotId;
}

/** Attaches the volume, writes the text if one is given, and returns the first six bytes. */
async function access(VolumeId: string, text?: string): Promise<string> {
  using nbd = await site.attach(VolumeId);
  if (text) await nbd.write(0, Buffer.from(text));
  const found = `${await nbd.read(0, 6)}`;
  await ec2('DetachVolume', { VolumeId });
  return found;
}

async function snapshotWith(text: string, input: object = {}): Promise<string> {
  const VolumeId = await create(input);
  await access(VolumeId, text);
  return completed('CreateSnapshot', { VolumeId });
}

test('a volume goes through the states that the waiters expect', async () => {
  const { VolumeId, State, VolumeType, Iops, Encrypted } = await ec2('CreateVolume', empty);
  assert.deepEqual([State, VolumeType, Iops, Encrypted], ['creating', 'gp2', 100, false]);
  const ids = { VolumeIds: [VolumeId] };
  await ec2('wait VolumeAvailable', ids);
  await refused('IncorrectState', 'DetachVolume', { VolumeId });
  await ec2('wait InstanceRunning', { InstanceIds: [place.InstanceId] });
  assert.equal((await ec2('AttachVolume', { VolumeId, ...place })).State, 'attaching');
  await ec2('wait VolumeInUse', ids);
  assert.partialDeepStrictEqual((await describe(VolumeId)).Attachments, [{ ...place, State: 'attached' }]);
  assert.partialDeepStrictEqual(await devicesOf(place.InstanceId), [
    { DeviceName: place.Device, Ebs: { VolumeId, Status: 'attached' } },
  ]);
  assert.deepEqual(
    [await devicesOf(`${place.InstanceId}000000000`), await devicesOf(place.InstanceId, other)],
    [[], []],
  );
  const Filters = [{ Name: 'attachment-status.instance-id', Values: [place.InstanceId] }];
  assert.partialDeepStrictEqual((await ec2('DescribeVolumeStatus', { Filters })).VolumeStatuses, [
    { VolumeId },
  ]);
  await refused('VolumeInUse', 'AttachVolume', { VolumeId, ...place, Device: '/dev/sdg' });
  await refused('InvalidParameterValue', 'AttachVolume', { VolumeId: await create(), ...place });
  await refused('VolumeInUse', 'DeleteVolume', { VolumeId });
  await refused('InvalidAttachment.NotFound', 'DetachVolume', { VolumeId, InstanceId: 'i-00000002' });

  await refused('InvalidVolumeModification.NotFound', 'DescribeVolumesModifications', ids);
  await ec2('ModifyVolume', { VolumeId, Size: 3, VolumeType: 'gp3' });
  assert.partialDeepStrictEqual((await ec2('DescribeVolumesModifications', ids)).VolumesModifications, [
    { ModificationState: 'completed', OriginalSize: 1, TargetSize: 3, TargetIops: 3000 },
  ]);
  await refused('InvalidParameterValue', 'ModifyVolume', { VolumeId, Size: 2 });
  assert.equal((await ec2('DescribeVolumeStatus', ids)).VolumeStatuses[0].VolumeStatus.Status, 'ok');

  assert.equal((await ec2('DetachVolume', { VolumeId })).State, 'detaching');
  await ec2('wait VolumeAvailable', ids);
  assert.deepEqual(await devicesOf(place.InstanceId), []);
  await ec2('DeleteVolume', { VolumeId });
  await ec2('wait VolumeDeleted', ids);
});

test('wrong requests get the codes of AWS, and other operations are refused by name', async () => {
  const VolumeId = await create({ Size: 2 });
  const SnapshotId = await completed('CreateSnapshot', { VolumeId });
  const signing = (await site.kms('CreateKey', { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' }))
    .KeyMetadata;
  for (const [code, input] of [
    ['MissingParameter', { Size: undefined }],
    ['MissingParameter', { Size: 4, VolumeType: 'io2' }],
    ['InvalidParameterValue', { Size: 0 }],
    ['InvalidParameterValue', { Size: 16_385 }],
    ['InvalidParameterValue', { SnapshotId }],
    ['InvalidParameterCombination', { Iops: 3000 }],
    ['InvalidParameterDependency', { KmsKeyId: 'alias/aws/ebs' }],
    ['InvalidZone.NotFound', { AvailabilityZone: 'eu-west-1a' }],
    ['InvalidSnapshot.NotFound', { SnapshotId: 'snap-00000000' }],
    ['InvalidKMSKey.NotFound', { Encrypted: true, KmsKeyId: 'alias/none' }],
    ['InvalidKMSKey.InvalidUsage', { Encrypted: true, KmsKeyId: signing.Arn }],
    ['UnsupportedOperation', { MultiAttachEnabled: true }],
  ] as const)
    await refused(code, 'CreateVolume', { ...empty, ...input });
  await refused('InvalidVolume.NotFound', 'DeleteVolume', { VolumeId: 'vol-00000000' });
  await refused('InvalidVolume.NotFound', 'DeleteVolume', { VolumeId }, other);
  await refused('InvalidVolume.NotFound', 'DeleteVolume', { VolumeId }, { region: 'eu-west-1' });
  await refused('InvalidInstanceID.Malformed', 'AttachVolume', { VolumeId, ...place, InstanceId: 'web' });
  await refused('InvalidParameterValue', 'DescribeVolumes', {
    Filters: [{ Name: 'colour', Values: ['red'] }],
  });
  await refused('InvalidParameterCombination', 'DescribeVolumes', { VolumeIds: [VolumeId], MaxResults: 5 });
  await refused('InvalidPaginationToken', 'DescribeVolumes', { NextToken: 'next' });
  await assert.rejects(ec2('CreateVpc', { CidrBlock: '10.0.0.0/16' }), { message: /operation: .*CreateVpc/ });
});

test('a dry run checks permissions and changes nothing', async () => {
  const VolumeId = await create();
  const { credentials } = await site.newUser('reader', { Action: 'ec2:*' });
  const before = (await ec2('DescribeVolumes')).Volumes;
  for (const [name, input] of Object.entries({
    CreateVolume: empty,
    AttachVolume: { VolumeId, ...place },
    ModifyVolume: { VolumeId, Size: 2 },
    CreateTags: { Resources: [VolumeId], Tags: [{ Key: 'a', Value: 'b' }] },
    DeleteVolume: { VolumeId },
    DescribeVolumes: {},
  })) {
    await assert.rejects(ec2(name, { ...input, DryRun: true }), { code: 'DryRunOperation', status: 412 });
    await refused('UnauthorizedOperation', name, { ...input, DryRun: true }, credentials);
  }
  assert.deepEqual((await ec2('DescribeVolumes')).Volumes, before);
});

test('a client token creates one volume, even in concurrent calls or after a deletion', async () => {
  const [id, ...others] = await Promise.all([1, 2, 3].map(() => site.newVolume({ ClientToken: 'once' })));
  assert.deepEqual(others, [id, id]);
  await refused('IdempotentParameterMismatch', 'CreateVolume', { ...empty, Size: 2, ClientToken: 'once' });
  const VolumeId = await create({ ClientToken: 'once' }, other);
  assert.notEqual(VolumeId, id);
  await ec2('DeleteVolume', { VolumeId }, other);
  await refused('IdempotentParameterMismatch', 'CreateVolume', { ...empty, ClientToken: 'once' }, other);
});

test('listings have filters and pages, and tags can be changed', async () => {
  const as = { region: 'eu-north-1' };
  const ids: string[] = [];
  for (let i = 0; i < 7; i++) {
    const TagSpecifications = [{ ResourceType: 'volume', Tags: [{ Key: 'Name', Value: `disk-${i}` }] }];
    ids.push(await create({ Size: 1 + (i % 2), TagSpecifications }, as));
  }
  const idsIn = ({ Volumes }: { Volumes: { VolumeId: string }[] }) => Volumes.map(({ VolumeId }) => VolumeId);
  const pages = await ec2('pages DescribeVolumes', { PaginationConfig: { PageSize: 5 } }, as);
  assert.deepEqual(pages.map(idsIn), [ids.toSorted().slice(0, 5), ids.toSorted().slice(5)]);
  const matching = async (filters: Record<string, string[]>) => {
    const Filters = Object.entries(filters).map(([Name, Values]) => ({ Name, Values }));
    return idsIn(await ec2('DescribeVolumes', { Filters }, as))
      .map((id) => ids.indexOf(id))
      .sort();
  };
  assert.deepEqual(await matching({ size: ['2'], 'tag:Name': ['*-1', 'disk-2', 'd?sk-3'] }), [1, 3]);
  await ec2('AttachVolume', { VolumeId: ids[4], ...place }, as);
  assert.deepEqual(await matching({ 'attachment.instance-id': [place.InstanceId], status: ['in-use'] }), [4]);

  await ec2('CreateTags', { Resources: ids.slice(0, 3), Tags: [{ Key: 'team', Value: 'a & b' }] }, as);
  await ec2('DeleteTags', { Resources: [ids[0]], Tags: [{ Key: 'team', Value: 'other' }] }, as);
  await ec2('DeleteTags', { Resources: [ids[1]], Tags: [{ Key: 'team' }] }, as);
  assert.deepEqual(await matching({ 'tag:team': ['a & b'] }), [0, 2]);
  const tagPages = await ec2('pages DescribeTags', { PaginationConfig: { PageSize: 5 } }, as);
  assert.deepEqual(
    tagPages.map(({ Tags }: { Tags: object[] }) => Tags.length),
    [5, 4],
  );
});

test('encryption by default and its key apply to one account in one Region', async () => {
  const as = { region: 'eu-west-3' };
  const keyOfNew = async (input = {}, caller: BotoCaller = as) =>
    (await describe(await create(input, caller), caller)).KmsKeyId;
  const { Arn } = JSON.parse(succeeded(await site.call('kms:CreateKey', {}, as))).KeyMetadata;
  assert.equal((await ec2('GetEbsEncryptionByDefault', {}, as)).EbsEncryptionByDefault, true);
  const managed = await keyOfNew({ Encrypted: false });
  assert.match(managed, /^arn:aws:kms:eu-west-3:/);
  await ec2('ModifyEbsDefaultKmsKeyId', { KmsKeyId: Arn }, as);
  assert.equal((await ec2('GetEbsDefaultKmsKeyId', {}, as)).KmsKeyId, Arn);
  assert.equal(await keyOfNew(), Arn);
  assert.equal(await keyOfNew({}, {}), undefined);
  assert.match(await keyOfNew({}, { ...as, ...other }), new RegExp(`:${OTHER}:key/`));
  await ec2('ResetEbsDefaultKmsKeyId', {}, as);
  assert.equal(await keyOfNew(), managed);
  await ec2('DisableEbsEncryptionByDefault', {}, as);
  assert.equal((await ec2('GetEbsEncryptionByDefault', {}, as)).EbsEncryptionByDefault, false);
  assert.equal(await keyOfNew(), undefined);
  await ec2('EnableEbsEncryptionByDefault', {}, as);
  assert.equal(await keyOfNew(), managed);
});

test('descendants share the data key under the same KMS key, and get a new one under another', async () => {
  const SnapshotId = await snapshotWith('secret', { Encrypted: true });
  const { KmsKeyId: managed, DataEncryptionKeyId, VolumeId } = await describeSnapshot(SnapshotId);
  assert.equal(managed, await keyArnOf('alias/aws/ebs'));
  assert.equal(await access(VolumeId, 'change'), 'change');
  const child = await create({ SnapshotId, Size: 2, Encrypted: false });
  const grandchild = await describeSnapshot(await completed('CreateSnapshot', { VolumeId: child }));
  assert.partialDeepStrictEqual(grandchild, { KmsKeyId: managed, DataEncryptionKeyId, VolumeSize: 2 });

  const KmsKeyId = await site.newKey();
  const source = { SourceRegion: 'us-east-1', SourceSnapshotId: SnapshotId, Encrypted: true };
  const copy = await describeSnapshot(await completed('CopySnapshot', { ...source, KmsKeyId }));
  assert.equal(copy.KmsKeyId, KmsKeyId);
  assert.notEqual(copy.DataEncryptionKeyId, DataEncryptionKeyId);
  await waitFor('the removal of the grants', async () => (await grantsOf(KmsKeyId)).length === 0);
  const abroad = { region: 'ap-south-1' };
  const far = await completed('CopySnapshot', source, abroad);
  assert.match((await describeSnapshot(far, abroad)).KmsKeyId, /^arn:aws:kms:ap-south-1:/);
  const back = await completed('CopySnapshot', { SourceRegion: abroad.region, SourceSnapshotId: far });

  await ec2('DeleteVolume', { VolumeId });
  await ec2('DeleteSnapshot', { SnapshotId });
  for (const id of [child, await create({ SnapshotId: copy.SnapshotId }), await create({ SnapshotId: back })])
    assert.equal(await access(id), 'secret');
});

test('a volume from an unencrypted snapshot can be encrypted, and deleting the source erases the plaintext', async () => {
  const isStored = async () =>
    [...(await filesIn(site.server().volumes)).values()].some((text) => text.includes('public'));
  const SnapshotId = await snapshotWith('public');
  const encrypted = await create({ SnapshotId, Encrypted: true });
  assert.ok(await isStored());
  await ec2('DeleteVolume', { VolumeId: (await describeSnapshot(SnapshotId)).VolumeId });
  await ec2('DeleteSnapshot', { SnapshotId });
  await waitFor('the removal of the stored data', async () => !(await isStored()));
  assert.equal(await access(encrypted), 'public');
});

test('another account needs both the snapshot and its key, and aws/ebs cannot be shared', async () => {
  const sharing = { Attribute: 'createVolumePermission', OperationType: 'add', UserIds: [OTHER] };
  const managed = await snapshotWith('secret', { Encrypted: true });
  await refused('OperationNotPermitted', 'ModifySnapshotAttribute', { SnapshotId: managed, ...sharing });
  const KeyId = await site.newKey();
  const SnapshotId = await snapshotWith('shared', { Encrypted: true, KmsKeyId: KeyId });
  const restoring = { ...empty, SnapshotId };
  await refused('InvalidSnapshot.NotFound', 'CreateVolume', restoring, other);
  await refused('UnsupportedOperation', 'ModifySnapshotAttribute', {
    SnapshotId,
    ...sharing,
    GroupNames: ['all'],
  });
  await ec2('ModifySnapshotAttribute', { SnapshotId, ...sharing });
  const attribute = { SnapshotId, Attribute: sharing.Attribute };
  assert.deepEqual((await ec2('DescribeSnapshotAttribute', attribute)).CreateVolumePermissions, [
    { UserId: OTHER },
  ]);
  assert.partialDeepStrictEqual((await ec2('DescribeSnapshots', { OwnerIds: [OWN] }, other)).Snapshots, [
    { SnapshotId },
  ]);
  await refused('InvalidSnapshot.NotFound', 'DeleteSnapshot', { SnapshotId }, other);
  await assert.rejects(ec2('CreateVolume', restoring, other), { message: /kms:CreateGrant/ });

  const Policy = policyOf({
    Effect: 'Allow',
    Principal: { AWS: [OWN, OTHER] },
    Action: 'kms:*',
    Resource: '*',
  });
  await site.kms('PutKeyPolicy', { KeyId, Policy });
  const VolumeId = await create(restoring, other);
  assert.match((await describe(VolumeId, other)).KmsKeyId, new RegExp(`:${OTHER}:key/`));
  await ec2('ResetSnapshotAttribute', attribute);
  await refused('InvalidSnapshot.NotFound', 'CreateVolume', restoring, other);
});

test('KMS sees the caller, the service and the volume, and a grant lasts as long as the attachment', async () => {
  const KmsKeyId = await site.newKey();
  const { credentials: user } = await site.newUser(
    'through-ec2',
    { Action: 'kms:*', Condition: { StringNotEquals: { 'kms:ViaService': 'ec2.us-east-1.amazonaws.com' } } },
    {
      Action: 'kms:Generate*',
      Condition: { StringNotLike: { 'kms:EncryptionContext:aws:ebs:id': 'vol-*' } },
    },
    { Action: 'kms:CreateGrant', Condition: { BoolIfExists: { 'kms:GrantIsForAWSResource': 'false' } } },
    { Action: ['kms:Decrypt', 'kms:GenerateDataKey'] },
  );
  const VolumeId = await create({ Encrypted: true, KmsKeyId }, user);
  assert.deepEqual(await grantsOf(KmsKeyId), []);
  await ec2('AttachVolume', { VolumeId, ...place }, user);
  const [grant, ...more] = await grantsOf(KmsKeyId);
  assert.deepEqual(
    [grant.Operations, grant.Constraints, more],
    [['Decrypt'], { EncryptionContextSubset: { 'aws:ebs:id': VolumeId } }, []],
  );
  await ec2('DetachVolume', { VolumeId }, user);
  assert.deepEqual(await grantsOf(KmsKeyId), []);

  const { credentials: denied } = await site.newUser('no-keys', {
    Action: ['kms:Generate*', 'kms:CreateGrant'],
  });
  await assert.rejects(ec2('CreateVolume', { ...empty, Encrypted: true, KmsKeyId }, denied), {
    message: /no-keys .*kms:GenerateDataKeyWithoutPlaintext/,
  });
  await assert.rejects(ec2('AttachVolume', { VolumeId, ...place }, denied), { message: /kms:CreateGrant/ });
  assert.equal((await describe(VolumeId)).State, 'available');
});

test('with a disabled key, an attached volume keeps working, but cannot be attached again', async () => {
  const KeyId = await site.newKey();
  const VolumeId = await create({ Encrypted: true, KmsKeyId: KeyId });
  using nbd = await site.attach(VolumeId);
  await site.kms('DisableKey', { KeyId });
  await nbd.write(0, Buffer.from('goes on'));
  await ec2('DetachVolume', { VolumeId });
  await nbd.closed;
  assert.deepEqual(await grantsOf(KeyId), []);
  await refused('InvalidKMSKey.InvalidState', 'AttachVolume', { VolumeId, ...place });
  await refused('InvalidKMSKey.InvalidState', 'CreateVolume', { ...empty, Encrypted: true, KmsKeyId: KeyId });
  await site.kms('EnableKey', { KeyId });
  await site.kms('RotateKeyOnDemand', { KeyId });
  assert.equal(await access(VolumeId), 'goes o');
});

test('imported keys and keys in a key store protect volumes, until their material is out of reach', async () => {
  const env = { ...clientEnvironment(site.server()), HOME: site.path(''), LOCKHOLM_DATA: site.server().data };
  writeFileSync(site.path('material'), randomBytes(32));
  const command = async (...args: string[]) => {
    const { code, stderr } = await lockholm(args, { env });
    assert.equal(code, 0, stderr);
  };
  await command('key', 'import', 'imported', site.path('material'));
  await command('key-store', 'create', 'vault', '--secrets', site.path('secrets'));
  await command('key', 'create', 'stored', '--key-store', 'vault');
  const withdrawals = {
    'alias/imported': (KeyId: string) => site.kms('DeleteImportedKeyMaterial', { KeyId }),
    'alias/stored': () => command('key-store', 'disconnect', 'vault'),
  };
  for (const [KmsKeyId, withdraw] of Object.entries(withdrawals)) {
    const VolumeId = await create({
      SnapshotId: await snapshotWith('secret', { Encrypted: true, KmsKeyId }),
    });
    assert.equal(await access(VolumeId), 'secret');
    await withdraw(await keyArnOf(KmsKeyId));
    await refused('InvalidKMSKey.InvalidState', 'AttachVolume', { VolumeId, ...place });
  }
});

test('the tagging API tags and finds volumes and snapshots', async () => {
  const VolumeId = await create({ Size: 1024 });
  const SnapshotId = await completed('CreateSnapshot', { VolumeId });
  const ResourceARNList = [
    `arn:aws:ec2:us-east-1::snapshot/${SnapshotId}`,
    `arn:aws:ec2:us-east-1:${OWN}:volume/${VolumeId}`,
  ];
  const tagging = async (name: string, input: object) =>
    JSON.parse(succeeded(await site.call(`tagging:${name}`, input)));
  const { FailedResourcesMap } = await tagging('TagResources', { ResourceARNList, Tags: { found: 'yes' } });
  assert.deepEqual(FailedResourcesMap, {});
  const { ResourceTagMappingList } = await tagging('GetResources', { TagFilters: [{ Key: 'found' }] });
  assert.deepEqual(
    ResourceTagMappingList.map(({ ResourceARN }: { ResourceARN: string }) => ResourceARN).sort(),
    ResourceARNList.toSorted(),
  );
  assert.deepEqual((await describe(VolumeId)).Tags, [{ Key: 'found', Value: 'yes' }]);
});
