import assert from 'node:assert/strict';
import { existsSync, openAsBlob } from 'node:fs';
import { mkdtemp, open as openFile, rm } from 'node:fs/promises';
import { after, test } from 'node:test';
import { Decrypter, generateIdentity, identityToRecipient } from 'age-encryption';
import { initRepository } from '../../../src/backup/repository/folder.ts';
import { orderArchivePath } from '../../../src/base/files/data-files.ts';
import { element, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { establishCustodians, runApproved } from '../../support/custodians.ts';
import { ebsClient } from '../../support/ebs.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { waitFor } from '../../support/polling.ts';
import { killProcesses } from '../../support/processes.ts';
import { OTHER, startVolumeSite } from './site.ts';

await fileNeedsOneServer('judges the volumes in the data folder and in its backup');
// On the disk of the data and the seal, the thief of the backup would get those too.
const repository = await mkdtemp('/dev/shm/lockholm-');
await initRepository(repository, 'repo');
const site = await startVolumeSite(['--admin-listen=127.0.0.1:0'], repository);
after(async () => {
  await site[Symbol.asyncDispose]();
  await rm(repository, { recursive: true });
});
const { ebs, ec2 } = site;
const ask = (Who: string, Subject: string) =>
  site.operator<
    Record<'Level' | 'Answer' | 'Because' | 'Next', string> & Record<'Steps' | 'Notes', string[]>
  >('AskCustody', { Who, Subject });
const level = async (who: string, subject: string) => (await ask(who, subject)).Level;
const THIEF = 'attacker-with-backup';
const WAIT = /^Wait until \d{4}-\d\d-\d\d, when the last old backup has expired/;

test('a thief of the backup reads an unencrypted volume, but needs the seal for an encrypted one', async () => {
  const Subject = await site.newVolume();
  const { Level, Because } = await ask(THIEF, Subject);
  assert.equal(Level, 'permanently');
  assert.match(Because, /can read it unencrypted in a backup/);
  assert.match(
    JSON.stringify(await site.operator('ExplainCustody', { Subject, Actor: THIEF })),
    /unencrypted/,
  );
  const encrypted = await site.newVolume({ Encrypted: true });
  assert.deepEqual(
    [await level(THIEF, encrypted), await level('operator', encrypted), await level(OTHER, encrypted)],
    ['only-through', 'permanently', 'no'],
  );
});

test('an encrypted copy counts as unencrypted until its source has left the server and the backup', async () => {
  const SnapshotId = await ebs.upload({ 0: 'open' });
  await site.operator('PruneBackup');
  const copy = await site.settled(
    element(
      await ec2('CopySnapshot', { SourceSnapshotId: SnapshotId, SourceRegion: 'us-east-1', Encrypted: true }),
      'snapshotId',
    ),
  );
  assert.equal(await level(THIEF, copy), 'permanently');
  await ec2('DeleteSnapshot', { SnapshotId });
  const { Level, Next } = await ask(THIEF, copy);
  assert.equal(Level, 'permanently');
  assert.match(Next, WAIT);
  await site.operator('PruneBackup');
  assert.equal(await level(THIEF, copy), 'only-through');
});

test('sharing a snapshot exposes its volume, and a read counts after the snapshot is deleted', async () => {
  const volume = await site.newVolume({ SnapshotId: await ebs.upload({ 0: 'open' }) });
  const SnapshotId = await site.snapshotOf(volume);
  await site.share(SnapshotId);
  const { Answer, Steps } = await ask(OTHER, SnapshotId);
  assert.match(Answer, /^Yes/);
  assert.match(Steps.join(), new RegExp(`modify-snapshot-attribute .*remove --user-ids ${OTHER}`));
  assert.match((await ask(OTHER, volume)).Because, /, if it has content of vol-/);
  await site.share(SnapshotId, 'remove');
  assert.equal(await level(OTHER, volume), 'no');
  await site.share(SnapshotId);
  await ebsClient(site.s3, site.other).read(SnapshotId);
  await ec2('DeleteSnapshot', { SnapshotId });
  assert.equal(await level(OTHER, volume), 'not-known');
});

test('a read under the default key counts only for the snapshots that share its blocks', async () => {
  const read = await ebs.upload({ 0: 'data' }, { Encrypted: true });
  await ebsClient(site.s3, await site.newUser('reader')).read(read);
  succeeded(await site.call('iam:DeleteUserPolicy', { UserName: 'reader', PolicyName: 'all' }));
  const later = await ebs.upload({ 0: 'other data' }, { Encrypted: true });
  const reader = 'arn:aws:iam::000000000000:user/reader';
  assert.deepEqual([await level(reader, read), await level(reader, later)], ['not-known', 'no']);
});

/** Returns a key that the other account can use, too. */
async function sharedKey(): Promise<string> {
  const Principal = { AWS: ['000000000000', OTHER] };
  const Policy = policyOf({ Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*' });
  return (await site.kms('CreateKey', { Policy })).KeyMetadata.Arn;
}

async function copyUnder(KmsKeyId: string, SourceSnapshotId: string): Promise<string> {
  const input = { SourceSnapshotId, SourceRegion: 'us-east-1', Encrypted: true, KmsKeyId };
  return site.settled(element(await ec2('CopySnapshot', input), 'snapshotId'));
}

test('a snapshot can be read in a copy under another key, also after that is deleted', async () => {
  const KmsKeyArn = await site.newKey();
  const source = await ebs.upload({ 0: 'data' }, { Encrypted: true, KmsKeyArn });
  const sibling = await copyUnder(await site.newKey(), source);
  const levels = () => Array.fromAsync([source, sibling, KmsKeyArn], (each) => level(OTHER, each));
  const seen = [await levels()];
  const SnapshotId = await copyUnder(await sharedKey(), source);
  await site.share(SnapshotId);
  seen.push(await levels());
  assert.deepEqual(await ebsClient(site.s3, site.other).read(SnapshotId), await ebs.read(source));
  await ec2('DeleteSnapshot', { SnapshotId });
  seen.push(await levels());
  assert.deepEqual(seen, [Array(3).fill('no'), Array(3).fill('not-known'), Array(3).fill('not-known')]);
});

test('a deleted copy of a snapshot counts while a backup has it', async () => {
  const source = await ebs.upload({ 0: 'data' }, { Encrypted: true, KmsKeyArn: await site.newKey() });
  const SnapshotId = await copyUnder(await sharedKey(), source);
  await site.operator('PruneBackup');
  await ec2('DeleteSnapshot', { SnapshotId });
  assert.equal(await level(OTHER, source), 'not-known');
  await site.operator('PruneBackup');
  assert.equal(await level(OTHER, source), 'no');
});

test('what an earlier key of another account gives ends with the backup, whose date the answer has', async () => {
  const Principal = { AWS: ['000000000000', OTHER] };
  const Policy = policyOf({ Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*' });
  const theirs = JSON.parse(succeeded(await site.call('kms:CreateKey', { Policy }, site.other))).KeyMetadata
    .Arn;
  const sse = 'x-amz-server-side-encryption';
  succeeded(await site.s3('PUT', '/moved'));
  for (const key of [theirs, await site.newKey()]) {
    await site.operator('PruneBackup');
    const headers = { [sse]: 'aws:kms', [`${sse}-aws-kms-key-id`]: key };
    succeeded(await site.s3('PUT', '/moved/a', { body: 'text', headers }));
  }
  const levels = [];
  for (const step of (await ask(OTHER, 's3://moved')).Steps.filter((each) => each.startsWith('lockholm '))) {
    const { code, stderr } = await lockholm([...step.split(' ').slice(1), '--data', site.server().data]);
    assert.equal(code, 0, stderr);
    levels.push(`${step}: ${await level(OTHER, 's3://moved')}`);
  }
  assert.deepEqual(levels, ['lockholm admin storage erase: until-revoked']);
  const { Next, Steps } = await ask(OTHER, 's3://moved');
  assert.match(Next, WAIT);
  assert.equal(Steps.length, 1);
  await site.operator('PruneBackup');
  assert.equal(await level(OTHER, 's3://moved'), 'no');
});

test('no key keeps the provider out of a volume, so the advice is the guest or another server', async () => {
  const VolumeId = await site.newVolume({ Encrypted: true });
  const detached = await ask('operator', VolumeId);
  using _disk = await site.attach(VolumeId);
  for (const { Level, Next, Steps } of [detached, await ask('operator', VolumeId)]) {
    assert.equal(Level, 'permanently');
    assert.match(Next, /^Encrypt in the guest, or move the data to your own server/);
    assert.match(Steps.join(), /LUKS.*Wait until/);
    assert.doesNotMatch(Steps.join(), /copy-snapshot|key-store|prune|storage erase/);
  }
  assert.match((await ask('root-attacker', VolumeId)).Next, /^Only encryption inside the guest/);
  await ec2('DetachVolume', { VolumeId });
  await site.settled(VolumeId);
});

test('a tenant asks only about its own volumes, and gets no "No" about content from another account', async () => {
  const SnapshotId = await ebs.upload({});
  const asked = async (Subject: string, as = {}) =>
    JSON.parse(succeeded(await site.call('lockholm:AskCustody', { Who: 'anybody', Subject }, as))).Level;
  assert.equal(await asked(SnapshotId), 'no');
  await site.share(SnapshotId);
  await assert.rejects(asked(SnapshotId, site.other), /no volume or snapshot/);
  const theirs = element(
    await ec2('CreateVolume', { AvailabilityZone: 'us-east-1a', SnapshotId }, site.other),
    'volumeId',
  );
  assert.equal(await asked(theirs, site.other), 'not-known');
  await site.share(SnapshotId, 'remove');
  assert.equal(await level(OTHER, SnapshotId), 'until-revoked');
});

test('the holder of a connection key reads on under a disabled key, and the report says so', async () => {
  const KeyId = await site.newKey();
  const VolumeId = await site.newVolume({ Encrypted: true, KmsKeyId: KeyId });
  await site.share(await site.snapshotOf(VolumeId));
  using disk = await site.attach(VolumeId, await site.newUser('holder'));
  await site.kms('DisableKey', { KeyId });
  await disk.read(0, 4096);
  const holder = 'arn:aws:iam::000000000000:user/holder';
  const { Notes } = await ask(holder, VolumeId);
  assert.match(Notes.join(), /does not stop an attached volume.*user\/holder.*shares its data key/);
  assert.match((await ask('operator', KeyId)).Notes.join(), new RegExp(VolumeId));
  succeeded(await site.call('iam:DeleteUserPolicy', { UserName: 'holder', PolicyName: 'all' }));
  assert.equal(await level(holder, KeyId), 'not-known');
  const { stdout, stderr } = await lockholm(['custody', 'report', '--data', site.server().data]);
  for (const finding of [/Not encrypted/i, /Attached under an unusable key/i, /Shared snapshot/i])
    assert.match(stdout + stderr, finding);
  await ec2('DetachVolume', { VolumeId });
  await site.settled(VolumeId);
  assert.equal(await level(holder, VolumeId), 'not-known');
});

test('the metrics count attachments and their traffic, and a volume that a disabled key keeps closed is only a notice', async () => {
  const metrics = async () =>
    (
      await fetch(`${(await site.operator<{ AdminEndpoint: string }>('GetStatus')).AdminEndpoint}/metrics`)
    ).text();
  const KeyId = await site.newKey();
  using disk = await site.attach(await site.newVolume({ Encrypted: true, KmsKeyId: KeyId }));
  await disk.write(0, Buffer.alloc(4096, 1));
  assert.match(await metrics(), /^lockholm_volume_attachments 1$.*direction="write"} 4096$/ms);
  await site.kms('DisableKey', { KeyId });
  killProcesses(site.server().pid, 'volume-host/main');
  await waitFor('the metric of VolumeNotServed', async () =>
    (await metrics()).includes('lockholm_notices{kind="VolumeNotServed"} 1'),
  );
  assert.match(await metrics(), /^lockholm_problem\{kind="VolumeNotServed"\} 0$/m);
});

test('a legal order lists volumes and snapshots', async (t) => {
  const snapshot = await ebs.upload({ 0: 'data' }, { Encrypted: true });
  const volume = await site.newVolume();
  const { data } = site.server();
  await establishCustodians(data);
  const identity = await generateIdentity();
  const Recipient = await identityToRecipient(identity);
  const open = (...Scope: readonly string[]) =>
    site.operator<{ OrderId: string }>('OpenOrder', {
      AccountId: '000000000000',
      Authority: 'Example Court',
      Jurisdiction: 'US',
      Basis: 'a warrant',
      DocumentHash: '0'.repeat(64),
      Recipient,
      Scope,
    });
  const snapshotArn = (id: string): string => `arn:aws:ec2:us-east-1::snapshot/${id}`;
  const { OrderId } = await open(
    snapshotArn(snapshot),
    `arn:aws:ec2:us-east-1:000000000000:volume/${volume}`,
  );
  await assert.rejects(site.operator('ListOrderItems', { OrderId }), /only after its approval/);

  const pending = (await ebs.json('StartSnapshot', { VolumeSize: 1 })).SnapshotId;
  await assert.rejects(open(snapshotArn(pending)), /in the state pending/);

  await t.test('and a rejection stops the image that is being read', async () => {
    const order = await open(snapshotArn(snapshot), `arn:aws:ec2:us-east-1:000000000000:volume/${volume}`);
    const path = `${orderArchivePath(data, order.OrderId)}.partial`;
    await runApproved(data, 'ProduceOrder', order);
    const listed = JSON.stringify(await site.operator('ListOrderItems', order));
    for (const part of [snapshot, volume]) assert.ok(listed.includes(part), listed);
    await waitFor(`${path} to exist`, async () => existsSync(path));
    await using partial = await openFile(path);
    await site.operator('RejectOrder', { ...order, Reason: 'quashed' });
    await waitFor(`the removal of ${path}`, async () => !existsSync(path));
    assert.ok((await partial.stat()).size < 2 ** 30);
  });

  await t.test(
    'and produces the image of 1 GiB',
    { skip: !process.env.LOCKHOLM_SOAK && 'set LOCKHOLM_SOAK=1' },
    async () => {
      await ec2('DeleteVolume', { VolumeId: volume });
      await runApproved(data, 'ProduceOrder', { OrderId });
      await waitFor('the archive of the order', async () => existsSync(orderArchivePath(data, OrderId)));
      const decrypter = new Decrypter();
      decrypter.addIdentity(identity);
      let start = '';
      for await (const chunk of await decrypter.decrypt(
        (await openAsBlob(orderArchivePath(data, OrderId))).stream(),
      )) {
        start += Buffer.from(chunk).toString('latin1');
        if (start.length > 2 ** 20) break;
      }
      assert.ok(start.includes('data'.repeat(131_072)));
    },
  );
});
