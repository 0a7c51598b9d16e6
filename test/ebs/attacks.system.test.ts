/** Attempts to read without permission, to race two calls, and to lose or leak content. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { SaxesParser } from 'saxes';
import { databasePath } from '../../src/base/files/data-files.ts';
import { listDisks } from '../../src/ebs/index.ts';
import { FIRST_KEY_NUMBER, presharedKeyOf } from '../../src/ebs/model/key-holders.ts';
import { openUnverifiedRows } from '../../src/platform/database/sqlite/inspect.ts';
import { credentialsIn, element, policyOf } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { blockOf, putInput } from '../support/ebs.ts';
import { isTlsRefusal, NbdClient } from '../support/nbd-client.ts';
import { needsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { listPoolFiles } from '../support/volume-host.ts';
import { OTHER } from './direct/site.ts';
import {
  allowed,
  attachment,
  connection,
  copyOf,
  denied,
  ebs,
  ec2,
  encrypted,
  KmsKeyId,
  other,
  outcome,
  refused,
  secret,
  site,
  ZONE,
} from './target.ts';

const as = ({ accessKeyId, secretAccessKey }: { accessKeyId: string; secretAccessKey: string }) => ({
  AWS_ENDPOINT_URL: site.server().endpoint,
  AWS_REGION: 'us-east-1',
  AWS_ACCESS_KEY_ID: accessKeyId,
  AWS_SECRET_ACCESS_KEY: secretAccessKey,
  HOME: site.path('home'),
});

test('another account reaches no volume, and a shared snapshot only with its key and while it is shared', async () => {
  const VolumeId = await site.newVolume({ SnapshotId: secret });
  await ec2('AttachVolume', attachment(VolumeId));
  for (const name of ['lockholm:GetVolumeConnection', 'CreateSnapshot', 'DetachVolume', 'DeleteVolume'])
    assert.match(await outcome(name, { VolumeId }, other), /NotFound/, name);
  const uses = () =>
    Array.fromAsync(
      [{}, encrypted].flatMap((key) => [
        ['CreateVolume', { ...ZONE, SnapshotId: secret, ...key }] as const,
        ['CopySnapshot', { ...copyOf(secret), ...key }] as const,
      ]),
      ([name, input]) => outcome(name, input, other),
    );
  assert.deepEqual(await uses(), Array(4).fill('InvalidSnapshot.NotFound'));
  await site.share(secret);
  const letOtherUseKey = (Action: string) =>
    site.kms('PutKeyPolicy', {
      KeyId: KmsKeyId,
      Policy: policyOf(
        { Effect: 'Allow', Principal: { AWS: KmsKeyId.split(':')[4] }, Action: 'kms:*', Resource: '*' },
        { Effect: 'Allow', Principal: { AWS: OTHER }, Action, Resource: '*' },
      ),
    });
  await letOtherUseKey('kms:DescribeKey');
  assert.deepEqual(await uses(), Array(4).fill('UnauthorizedOperation'));
  await letOtherUseKey('kms:*');
  assert.deepEqual(await uses(), Array(4).fill('ok'));
  const SnapshotId = secret;
  for (const [name, input] of Object.entries({
    DeleteSnapshot: { SnapshotId },
    ModifySnapshotAttribute: { SnapshotId, OperationType: 'add', UserIds: ['222233334444'] },
    CreateTags: { Resources: [SnapshotId], Tags: [{ Key: 'a' }] },
  }))
    assert.equal(await outcome(name, input, other), 'InvalidSnapshot.NotFound');

  // This volume has the owner's data key, so the owner can take it away again.
  const theirs = element(await ec2('CreateVolume', { ...ZONE, SnapshotId, ...encrypted }, other), 'volumeId');
  await site.share(secret, 'remove');
  assert.deepEqual(await uses(), Array(4).fill('InvalidSnapshot.NotFound'));
  await letOtherUseKey('kms:DescribeKey');
  await refused('AttachVolume', attachment(theirs), other);
});

test('the owner of a snapshot is not listed as an external principal because another account has copied it', async () => {
  const KeyId = (await site.kms('CreateKey')).KeyMetadata.Arn;
  const SnapshotId = await site.snapshotOf(await site.newVolume({ Encrypted: true, KmsKeyId: KeyId }));
  const owner = KeyId.split(':')[4];
  const Policy = policyOf({
    Effect: 'Allow',
    Principal: { AWS: [owner, OTHER] },
    Action: 'kms:*',
    Resource: '*',
  });
  await site.kms('PutKeyPolicy', { KeyId, Policy });
  await site.share(SnapshotId);
  await ec2('CreateVolume', { ...ZONE, SnapshotId }, other);
  const { stdout } = await lockholm(['custody', 'report', SnapshotId, '--data', site.server().data]);
  assert.match(stdout, new RegExp(`Account ${OTHER} \\(outsider`));
  assert.doesNotMatch(stdout, new RegExp(`Account ${owner} \\(outsider`));
});

test('a snapshot under aws/ebs cannot be shared, and none can be made public', async () => {
  const SnapshotId = await site.snapshotOf(await site.newVolume({ Encrypted: true }));
  await assert.rejects(site.share(SnapshotId), /OperationNotPermitted/);
  const everybody = { SnapshotId: secret, OperationType: 'add', GroupNames: ['all'] };
  assert.equal(await outcome('ModifySnapshotAttribute', everybody), 'UnsupportedOperation');
});

test('each way to the content needs its KMS permission, even while the owner has the volume attached', async () => {
  const [attached, detached] = [await site.newVolume(encrypted), await site.newVolume(encrypted)];
  await ec2('AttachVolume', attachment(attached));
  for (const condition of [
    undefined,
    { StringEquals: { 'kms:ViaService': 'ec2.us-east-1.amazonaws.com' } },
    { Bool: { 'kms:GrantIsForAWSResource': true } },
    { StringEquals: { 'kms:GrantConstraintType': 'EncryptionContextSubset' } },
  ]) {
    const user = await denied('kms:CreateGrant', condition, KmsKeyId);
    await refused('lockholm:GetVolumeConnection', { VolumeId: attached }, user);
    await refused('AttachVolume', attachment(detached), user);
    await refused('CopySnapshot', { ...copyOf(secret), Encrypted: true, KmsKeyId: 'alias/aws/ebs' }, user);
  }
  const from = await denied('kms:ReEncryptFrom', {
    StringEquals: { 'kms:EncryptionContext:aws:ebs:id': secret },
  });
  await refused('CreateVolume', { ...ZONE, SnapshotId: secret }, from);
  await refused('CopySnapshot', copyOf(secret), from);
  await refused('CreateVolume', { ...ZONE, Size: 1, ...encrypted }, await denied('kms:GenerateDataKey*'));
  for (const resource of ['volume', 'instance']) {
    const user = await denied('ec2:AttachVolume', undefined, `arn:aws:ec2:*:*:${resource}/*`);
    await refused('lockholm:GetVolumeConnection', { VolumeId: attached }, user);
  }
});

test('the right to attach does not open a volume that is attached, and the command names what is missing', async () => {
  const VolumeId = await site.newVolume();
  await ec2('AttachVolume', attachment(VolumeId));
  for (const action of ['lockholm:*', 'ec2:AttachVolume']) {
    const { credentials = assert.fail() } = await denied(action);
    const { code, stderr } = await lockholm(['volume', 'connect', VolumeId], { env: as(credentials) });
    assert.equal(code, 1);
    assert.match(stderr, action === 'lockholm:*' ? /lockholm:GetVolumeConnection/ : /ec2:AttachVolume/);
  }
});

test('a user gets no further keys under names that it chooses', async () => {
  const VolumeId = await site.newVolume();
  await ec2('AttachVolume', attachment(VolumeId));
  const Policy = policyOf({ Effect: 'Allow', Action: '*', Resource: '*' });
  const { text } = await site.call('sts:GetFederationToken', { Name: 'backup', Policy });
  const reply = await site.call(
    'lockholm:GetVolumeConnection',
    { VolumeId },
    { credentials: credentialsIn(text) },
  );
  assert.match(reply.text, /A federated user cannot/);
});

test('a revoked key stays ended after a restart, and other holders keep theirs', async () => {
  const VolumeId = await site.newVolume(encrypted);
  await ec2('AttachVolume', attachment(VolumeId));
  const [user, Principal] = [await site.newUser('leaver'), 'arn:aws:iam::000000000000:user/leaver'];
  const [owners, leavers] = [await connection(VolumeId), await connection(VolumeId, user)];
  assert.notDeepEqual(leavers.psk, owners.psk);
  using kept = await NbdClient.open(owners);
  using ended = await NbdClient.open(leavers);
  const access = async () =>
    JSON.stringify(await site.operator('ListAccess', { Action: 'ec2:AttachVolume', Subject: VolumeId }));
  assert.match(await access(), /leaver/);
  await refused('lockholm:RevokeVolumeConnection', { VolumeId, Principal }, await denied('lockholm:Revoke*'));
  const { credentials = assert.fail() } = await site.newUser('revoker');
  const revoked = await lockholm(['volume', 'revoke', VolumeId, Principal], { env: as(credentials) });
  assert.equal(revoked.code, 0, revoked.stderr);
  await assert.rejects(ended.read(0, 1), /closed/);
  await kept.read(0, 1);
  await site.call('iam:DeleteUserPolicy', { UserName: 'leaver', PolicyName: 'all' });
  assert.doesNotMatch(await access(), /leaver/);
  assert.match(await outcome('lockholm:RevokeVolumeConnection', { VolumeId, Principal }), /NotFound/);
  await site.use('data');
  const again = await connection(VolumeId);
  assert.deepEqual(again.psk, owners.psk);
  await assert.rejects(NbdClient.open({ ...leavers, port: again.port }), isTlsRefusal);
});

test('the custody report counts a user who may only create grants for EC2, because that user can read', async () => {
  const VolumeId = await site.newVolume({ SnapshotId: secret });
  const Condition = { Bool: { 'kms:GrantIsForAWSResource': false } };
  const user = await site.newUser(
    'grantor',
    { Action: undefined, NotAction: ['ec2:AttachVolume', 'lockholm:GetVolumeConnection', 'kms:CreateGrant'] },
    { Action: 'kms:CreateGrant', Condition },
  );
  const level = async () => {
    const question = { Who: 'arn:aws:iam::000000000000:user/grantor', Subject: VolumeId };
    return (await site.operator<{ Level: string }>('AskCustody', question)).Level;
  };
  assert.notEqual(await level(), 'no');
  using disk = await site.attach(VolumeId, user);
  assert.equal(String(await disk.read(0, 4)), 'mine');
});

test('the key of an earlier attachment opens nothing', async () => {
  for (const input of [{}, encrypted]) {
    const VolumeId = await site.newVolume(input);
    await ec2('AttachVolume', attachment(VolumeId));
    const old = await connection(VolumeId);
    using disk = await NbdClient.open(old);
    assert.equal(await outcome('DeleteVolume', { VolumeId }), 'VolumeInUse');
    await ec2('DetachVolume', { VolumeId });
    await disk.closed;
    await ec2('AttachVolume', attachment(VolumeId));
    await assert.rejects(NbdClient.open(old), isTlsRefusal);
    await assert.rejects(NbdClient.open({ ...(await connection(VolumeId)), psk: old.psk }), isTlsRefusal);
  }
});

test(
  'a copy of the database does not give the key of an unencrypted volume',
  needsOneServer('reads the file of SQLite'),
  async () => {
    const VolumeId = await site.newVolume();
    await ec2('AttachVolume', attachment(VolumeId));
    const given = await connection(VolumeId);
    await site.use('data');
    using rows = openUnverifiedRows(databasePath(site.path('data')));
    const stored = (await listDisks(rows)).find(({ id }) => id === VolumeId)?.attachment ?? assert.fail();
    assert.notDeepEqual(
      presharedKeyOf(Buffer.from(stored.salt, 'base64'), stored, FIRST_KEY_NUMBER),
      given.psk,
    );
    assert.deepEqual((await connection(VolumeId)).psk, given.psk);
  },
);

test('concurrent calls with one ClientToken create one volume', async () => {
  const input = { ...ZONE, Size: 1, ...encrypted, ClientToken: 'once' };
  const replies = await Promise.all(Array.from({ length: 6 }, () => ec2('CreateVolume', input)));
  assert.equal(new Set(replies.map((text) => element(text, 'volumeId'))).size, 1);
  assert.equal(await outcome('CreateVolume', { ...input, Size: 2 }), 'IdempotentParameterMismatch');
});

test('a snapshot that completes has exactly the blocks of its checksum, whatever is written meanwhile', async () => {
  const Checksum = hash('sha256', hash('sha256', blockOf('good'), 'buffer'), 'base64');
  for (let round = 0; round < 12; round++) {
    const { SnapshotId } = await ebs.json('StartSnapshot', { VolumeSize: 1 });
    await ebs.json('PutSnapshotBlock', putInput(SnapshotId, 0, blockOf('good')));
    const puts = [0, 1, 2].map((i) => ebs.send('PutSnapshotBlock', putInput(SnapshotId, i, blockOf('evil'))));
    await new Promise((resolve) => setTimeout(resolve, 2 * round));
    const { status } = await ebs.send('CompleteSnapshot', { SnapshotId, ChangedBlocksCount: 1, Checksum });
    await Promise.all(puts);
    if (status < 300) assert.deepEqual(await ebs.read(SnapshotId), { 0: 'good' });
  }
});

test('racing calls on one volume have one winner, and leave no grant or image behind', async () => {
  const [key, second] = [await site.newKey(), await site.newKey()];
  const images = async () =>
    (await listPoolFiles(site.server().volumes)).filter((name) =>
      /\/(?:vol|snap|source)-[^/]*\.map$/.test(name),
    );
  const before = new Set(await images());
  for (let round = 0; round < 4; round++) {
    const VolumeId = await site.newVolume({ Encrypted: true, KmsKeyId: key });
    const SnapshotId = await site.snapshotOf(VolumeId);
    const calls: [string, object][] = [
      ['AttachVolume', attachment(VolumeId)],
      ['AttachVolume', { ...attachment(VolumeId), Device: 'sdg' }],
      ['DeleteVolume', { VolumeId }],
      ['ModifyVolume', { VolumeId, Size: 2 }],
      ['CreateSnapshot', { VolumeId }],
      ['CopySnapshot', { ...copyOf(SnapshotId), Encrypted: true, KmsKeyId: second }],
      ['CreateVolume', { ...ZONE, SnapshotId }],
      ['DeleteSnapshot', { SnapshotId }],
    ];
    const replies = await Promise.all(calls.map(([name, input]) => site.call(`ec2:${name}`, input)));
    for (const { status, text } of replies) assert.ok(status < 500, text);
    assert.equal(replies.slice(0, 3).filter(({ status }) => status < 300).length, 1);
    // A grant must be retired whatever the state of its key.
    if (round === 3) await site.kms('ScheduleKeyDeletion', { KeyId: key });
    await outcome('DetachVolume', { VolumeId });
    assert.match(await outcome('DeleteVolume', { VolumeId }), /ok|NotFound/);
    for (const { text } of replies.slice(4, 6))
      await outcome('DeleteSnapshot', { SnapshotId: element(text, 'snapshotId') });
    await outcome('DeleteVolume', { VolumeId: element(replies[6]?.text ?? '', 'volumeId') });
  }
  await waitFor('the removal of the new images', async () =>
    (await images()).every((name) => before.has(name)),
  );
  for (const KeyId of [key, second])
    await waitFor(
      'the removal of the grants',
      async () => (await site.kms('ListGrants', { KeyId })).Grants.length === 0,
    );
});

test('a copy under another key survives kill -9 and the deletion of its source', async () => {
  const source = await ebs.upload({ 0: 'kept', 7: 'also' }, { Encrypted: true, KmsKeyArn: KmsKeyId });
  const KeyId = await site.newKey();
  const copy = element(
    await ec2('CopySnapshot', { ...copyOf(source), Encrypted: true, KmsKeyId: KeyId }),
    'snapshotId',
  );
  await ec2('DeleteSnapshot', { SnapshotId: source });
  await site.server().kill();
  await site.use('data');
  assert.deepEqual(await ebs.read(await site.settled(copy)), { 0: 'kept', 7: 'also' });
  await waitFor(
    'the removal of the grants',
    async () => (await site.kms('ListGrants', { KeyId })).Grants.length === 0,
  );
});

test('after a restart, a volume whose grant was revoked stays closed', async () => {
  const KeyId = await site.newKey();
  const VolumeId = await site.newVolume({ Encrypted: true, KmsKeyId: KeyId });
  await ec2('AttachVolume', attachment(VolumeId));
  const [{ GrantId }] = (await site.kms('ListGrants', { KeyId })).Grants;
  await site.kms('RevokeGrant', { KeyId, GrantId });
  await site.use('data');
  await waitFor('the volume to be impaired', async () =>
    /impaired/.test(await ec2('DescribeVolumeStatus', { VolumeIds: [VolumeId] })),
  );
  await refused('lockholm:GetVolumeConnection', { VolumeId });
  await ec2('DetachVolume', { VolumeId });
  await site.settled(VolumeId);
});

test(
  'a restored server gives nothing to an old connection key, or to a share, while the owner is suspended',
  needsOneServer('restores a data folder'),
  async () => {
    const SnapshotId = await ebs.upload({ 0: 'open' });
    await site.share(SnapshotId);
    const VolumeId = await site.newVolume({ SnapshotId });
    await ec2('AttachVolume', attachment(VolumeId));
    const old = await connection(VolumeId);
    await site.operator('PruneBackup');
    await site.lose();
    await site.restore('data');
    await site.use('data');
    await refused('lockholm:GetVolumeConnection', { VolumeId });
    await refused('CreateVolume', { ...ZONE, SnapshotId }, other);
    await site.operator('PromoteServer', { UpToDate: true });
    await ec2('AttachVolume', attachment(await site.settled(VolumeId)));
    const given = await connection(VolumeId);
    await assert.rejects(NbdClient.open({ ...old, port: given.port }), isTlsRefusal);
    using disk = await NbdClient.open(given);
    assert.equal(String(await disk.read(0, 4)), 'open');
  },
);

test('one account cannot take all connections of the volume host, even with concurrent calls', async () => {
  const create = async () => element(await ec2('CreateVolume', { ...ZONE, Size: 1 }, other), 'volumeId');
  const volumes = await Promise.all(Array.from({ length: 136 }, create));
  const attach = (id: string) => outcome('AttachVolume', attachment(id), other);
  const first = await Promise.all(volumes.map(attach));
  const again = await Array.fromAsync(
    volumes.filter((_, i) => first[i] !== 'ok'),
    attach,
  );
  assert.deepEqual(
    again.filter((code) => code !== 'ok'),
    Array(8).fill('AttachmentLimitExceeded'),
  );
  await allowed('AttachVolume', attachment(await site.newVolume()));
});

test('a listing of large items ends its pages by bytes, and without MaxResults arrives whole', async () => {
  const Tags = Array.from({ length: 50 }, (_, i) => ({
    Key: `large${i}`.padEnd(127, '"'),
    Value: '"'.repeat(256),
  }));
  const input = { ...ZONE, Size: 1, TagSpecifications: [{ ResourceType: 'volume', Tags }] };
  const ids = await Array.fromAsync({ length: 35 }, async () =>
    element(await ec2('CreateVolume', input), 'volumeId'),
  );
  const listed = async (request: object) => {
    const text = await ec2('DescribeVolumes', request);
    // It throws unless the text is one well-formed document.
    new SaxesParser().write(text).close();
    return [
      Array.from(text.matchAll(/<volumeId>([^<]+)/g), ([, id]) => id),
      element(text, 'nextToken'),
    ] as const;
  };
  const Filters = [{ Name: 'tag-key', Values: ['large*'] }];
  const [first, NextToken] = await listed({ Filters, MaxResults: 1000 });
  assert.ok(first.length <= 10, `${first.length} volumes`);
  assert.deepEqual(await listed({ Filters, NextToken }), [ids.toSorted().slice(first.length), '']);
  assert.deepEqual(await listed({ VolumeIds: ids }), [ids, '']);
  assert.equal(
    await outcome('DescribeVolumes', { VolumeIds: [...ids, 'vol-00000000'] }),
    'InvalidVolume.NotFound',
  );
});
