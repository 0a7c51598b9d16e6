/** Attempts to lose data by a rotation of the seal. */
import assert from 'node:assert/strict';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { ArchiveWriter, openArchive } from '../../src/backup/repository/archive.ts';
import { folderRepository } from '../../src/backup/repository/folder.ts';
import type { RecoveryPoint } from '../../src/backup/repository/recovery-point.ts';
import { listNumbered, pointName } from '../../src/backup/repository/repository.ts';
import { isInRecoveryMode } from '../../src/backup/restore/recovery-files.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { writePermit } from '../../src/keys/seal/permit.ts';
import { ServerSeal } from '../../src/keys/seal/server-seal.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import { type Site, startSite } from '../backup/site.ts';
import { startVolumeSite } from '../ebs/direct/site.ts';
import { openStage, underKey } from '../operator/orders/stage.ts';
import { element, succeeded } from '../support/any-service.ts';
import { HsmUser } from '../support/cloudhsm.ts';
import { establishCustodians, runApproved } from '../support/custodians.ts';
import { NbdClient } from '../support/nbd-client.ts';
import { waitFor } from '../support/polling.ts';
import { awaitRotation } from './commands.ts';

const rotated = (data: string) => awaitRotation(data, 2);

/** Leaves the seal as a crash does that follows the first step of a rotation. */
async function beginRotation(path: string): Promise<void> {
  const seal = new ServerSeal(path, () => ({ data: '', sealCommand: null, sealPkcs11: null }));
  writePermit(path, { change: 'rotate' });
  await seal.call({ call: 'prepare', change: 'rotate' });
  await seal.call({ call: 'apply' });
}

/** Restores the repository, and promotes the copy with a seal file of its own. */
async function successorOf(t: TestContext, site: Site) {
  copyFileSync(site.path('seal'), site.path('own-seal'));
  await site.restore('successor');
  const server = await site.start('successor', 'repo', { args: ['--seal', site.path('own-seal')] });
  t.after(() => server.stop());
  return { ...server, promote: () => callUnchecked(server.data, 'PromoteServer', { UpToDate: true }) };
}

const refusesToStart = (site: Site) =>
  assert.rejects(
    site.start('data').then((server) => server.stop()),
    /has replaced/,
  );

test('a replaced server stops, although its successor has rotated the seal, but not for a forged recovery point', async (t) => {
  await using site = await startSite();
  await site.saved();
  await site.server().stop();
  const successor = await successorOf(t, site);
  for (const [name, input] of Object.entries({ RotateSeal: {}, AddSealSlot: { Kind: 'file' } }))
    await assert.rejects(callUnchecked(successor.data, name, input), /restored copy.*promote/s);

  const repository = folderRepository(site.path('repo'));
  const head = await openArchive<RecoveryPoint>(
    repository,
    (await listNumbered(repository, 'points')).at(-1) ?? '',
  );
  const name = pointName(head.summary.number + 1);
  const forged = { ...head.summary, seal: 2, rotations: { 1: Buffer.alloc(33).toString('base64') } };
  await new ArchiveWriter(repository, name).publish(forged, { authenticate: async () => [Buffer.alloc(33)] });
  await site.use('data');
  assert.match((await site.status()).Problem ?? '', /forged/);
  await site.server().stop();
  await repository.remove(name);

  await successor.promote();
  await callUnchecked(successor.data, 'RotateSeal', {});
  await rotated(successor.data);
  await callUnchecked(successor.data, 'PruneBackup', {});
  await successor.stop();
  await refusesToStart(site);
  assert.ok(isInRecoveryMode(site.path('data')));
});

test('a server that was replaced in the middle of its rotation stops', async (t) => {
  await using site = await startSite();
  await site.saved();
  await site.server().stop();
  const successor = await successorOf(t, site);
  await successor.promote();
  await successor.stop();
  await beginRotation(site.path('seal'));
  await refusesToStart(site);
  assert.ok(!isInRecoveryMode(site.path('data')), 'a point that could be forged records no recovery mode');
});

test('a copy of the seal from the middle of a rotation opens later backups, with their auto-unlock HSMs', async () => {
  await using site = await startSite();
  await site.server().stop();
  await beginRotation(site.path('seal'));
  const copy = readFileSync(site.path('seal'));
  await site.use('data');
  const user = new HsmUser(site.server());
  await user.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });
  user.close();
  await site.operator('PruneBackup');
  const opens = async (name: string) => {
    await site.server().stop();
    writeFileSync(site.path('seal'), copy);
    await site.use(name);
    const state = async () => (await site.operator<Status>('GetStatus')).HsmClusters[0]?.Hsms[0]?.State;
    if (name === 'restored') await site.operator('PromoteServer', { UpToDate: true });
    await waitFor('the HSM to be active or locked', async () =>
      ['active', 'locked'].includes((await state()) ?? ''),
    );
    assert.equal(await state(), 'active');
  };
  await opens('data');
  await site.server().stop();
  await site.restore('restored');
  await opens('restored');
});

test('attached volumes, snapshots and uploads outlast a rotation, and what the earlier row key gave does not', async () => {
  await using site = await startVolumeSite();
  const KeyId = await site.newKey();
  const connection = async (VolumeId: string) => {
    const given = JSON.parse(succeeded(await site.call('lockholm:GetVolumeConnection', { VolumeId })));
    return { port: given.Port, identity: given.Identity, psk: Buffer.from(given.PreSharedKey, 'hex') };
  };
  const volumes = await Array.fromAsync([{ Encrypted: true, KmsKeyId: KeyId }, {}], async (input) => {
    const id = await site.newVolume(input);
    const client = await site.attach(id);
    await client.write(0, Buffer.from('kept'));
    return { id, client, snapshot: await site.snapshotOf(id), old: await connection(id) };
  });
  const upload = `uploadId=${element(succeeded(await site.s3('POST', '/files/joined?uploads', { headers: underKey(KeyId) })), 'UploadId')}`;
  succeeded(await site.s3('PUT', `/files/joined?partNumber=1&${upload}`, { body: 'part' }));
  const external = (await site.kms('CreateKey', { Origin: 'EXTERNAL' })).KeyMetadata.KeyId;
  const { ImportToken } = await site.kms('GetParametersForImport', {
    KeyId: external,
    WrappingAlgorithm: 'RSAES_OAEP_SHA_256',
    WrappingKeySpec: 'RSA_2048',
  });

  const address = new URL(site.server().endpoint).host;
  await site.operator('RotateSeal');
  await rotated(site.path('data'));
  const { Endpoint } = await site.operator<Status>('GetStatus');
  Object.assign(site.server(), { endpoint: site.server().endpoint.replace(address, new URL(Endpoint).host) });

  // The earlier row key yields the connection key of an unencrypted volume.
  const plain = volumes[1] ?? assert.fail();
  await waitFor('the old address to refuse connections', () =>
    NbdClient.open(plain.old, plain.id)
      .then(
        (open) => open[Symbol.dispose](),
        () => true,
      )
      .then(Boolean),
  );
  const imported = await site.call('kms:ImportKeyMaterial', {
    KeyId: external,
    ImportToken,
    EncryptedKeyMaterial: Buffer.alloc(256).toBase64(),
    ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
  });
  assert.match(imported.text, /InvalidImportTokenException/);
  for (const { id, client, snapshot } of volumes) {
    using _ = client;
    await client.write(4, Buffer.from('more'));
    using again = await NbdClient.open(await connection(id), id);
    assert.equal(String(await again.read(0, 8)), 'keptmore');
    assert.deepEqual(await site.ebs.read(snapshot), { 0: 'kept' });
  }
  const etag = element(succeeded(await site.s3('GET', `/files/joined?${upload}`)), 'ETag');
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
  succeeded(await site.s3('POST', `/files/joined?${upload}`, { body }));
  assert.equal(succeeded(await site.s3('GET', '/files/joined')), 'part');

  await site.operator('PruneBackup');
  await site.lose();
  assert.deepEqual((await site.restore('data')).losses, []);
  await site.use('data');
  await site.operator('PromoteServer', { UpToDate: true });
  for (const { snapshot } of volumes) assert.deepEqual(await site.ebs.read(snapshot), { 0: 'kept' });
});

test('a legal order that is being produced completes after a rotation', async (t) => {
  const stage = await openStage();
  t.after(() => stage.close());
  const body = Buffer.alloc(32 * 2 ** 20, 'mail');
  await stage.s3('PUT', '/mail');
  await stage.s3('PUT', '/mail/large', { body, headers: underKey(await stage.newKey()) });
  await establishCustodians(stage.data);
  const order = await stage.open(['s3://mail/large']);
  await runApproved(stage.data, 'ProduceOrder', order);
  await runApproved(stage.data, 'RotateSeal', {});
  await rotated(stage.data);
  assert.ok((await stage.unpack(order.OrderId)).items[0].bytes.equals(body));
});
