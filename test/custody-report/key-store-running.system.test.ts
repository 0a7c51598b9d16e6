/**
 * Worked cases of a custom key store out of a running system. Its HSMs have the server's user, so the service
 * account reads their memory, which the worked cases with users of their own do not have:
 * docs/internals/custody-model.md.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import {
  ConnectCustomKeyStoreCommand,
  DisconnectCustomKeyStoreCommand,
  EncryptCommand,
  UpdateCustomKeyStoreCommand,
} from '@aws-sdk/client-kms';
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { alone, both, needs, onlyThrough } from '../custody-rules/verdicts.ts';
import { HsmUser, ZONES } from '../support/cloudhsm.ts';
import { keyInStore, storeReaches } from './key-in-store.ts';
import { type RunningServer, startRunning } from './running.ts';

let server: RunningServer;
let user: HsmUser;
let arn = '';
let store = '';
let login: () => ReturnType<HsmUser['login']>;
before(async () => {
  server = await startRunning();
  user = new HsmUser(server);
});
after(async () => {
  user.close();
  await server.stop();
});

const actors = ['staff', 'service-account', 'operator-as-one', 'attacker-with-disk', 'attacker-with-backup'];
const state = async () => (await server.report(arn)).subjects[0]?.state;

test('while the key store is connected, the operator uses the key alone', async () => {
  const { id, hsm } = await user.active();
  await user.join(id, hsm);
  login = () => user.login(id, hsm);
  ({ arn, store } = await keyInStore(server, user, id, hsm));
  assert.deepEqual(
    await server.cells(arn, actors),
    // A stolen disk calls with the credentials file; there is no backup.
    [
      { material: onlyThrough('operator'), use: alone },
      both(alone),
      both(alone),
      { material: needs('tenant'), use: alone },
      { material: onlyThrough('operator'), use: onlyThrough('operator', 'third party', 'tenant') },
    ],
  );
  const [subject] = (await server.report(arn)).subjects;
  assert.deepEqual([subject?.arrangements, subject?.state], [['custom key store'], 'Enabled']);
  assert.match(JSON.stringify(subject?.cost), /"2 HSMs, 8760 hours each"/);
});

test("an object under a key store's key gets the same verdicts as the key", async () => {
  const s3 = new S3Client({
    endpoint: server.endpoint,
    region: 'us-east-1',
    credentials: server.kms.config.credentials,
    forcePathStyle: true,
  });
  await s3.send(new CreateBucketCommand({ Bucket: 'in-hsms' }));
  const encrypted = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: arn } as const;
  await s3.send(new PutObjectCommand({ Bucket: 'in-hsms', Key: 'a', Body: 'x', ...encrypted }));
  s3.destroy();
  const ofKey = await server.cells(arn, actors);
  assert.deepEqual(await server.cells('s3://in-hsms/a', actors), ofKey);
  assert.deepEqual(await server.cells('in-hsms', actors), ofKey);
  const [subject] = (await server.report(arn)).subjects;
  assert.equal(subject?.lineage[0]?.objects, 1);
});

test('with the machine off, whoever could not copy the key before needs the tenant', async () => {
  // There is no backup.
  const locked = [
    both(onlyThrough('tenant')),
    // The server's user and root could copy the key while the HSMs were unlocked.
    both('not known'),
    both('not known'),
    both(needs('tenant')),
    both(onlyThrough('operator and tenant')),
  ];
  assert.deepEqual(await server.cells(arn, actors, '--stopped'), locked);
});

test('once the key store is disconnected, staff and thieves need the tenant', async () => {
  await server.kms.send(new DisconnectCustomKeyStoreCommand({ CustomKeyStoreId: store }));
  await storeReaches(server, store, 'DISCONNECTED');
  assert.equal(await state(), 'Unavailable');
  assert.deepEqual(await server.cells(arn, actors), [
    { material: onlyThrough('operator'), use: onlyThrough('operator', 'tenant') },
    both(alone),
    both(alone),
    both(needs('tenant')),
    { material: onlyThrough('operator'), use: onlyThrough('operator', 'tenant') },
  ]);
});

test('a disconnected store counts as usable once it has a password, because one call connects it', async () => {
  const admin = await login();
  const password = 'another-password';
  const named = { CustomKeyStoreId: store };
  await admin.call('changePassword', { user: 'kmsuser', password });
  admin.close();
  await server.kms.send(new UpdateCustomKeyStoreCommand({ ...named, KeyStorePassword: password }));
  const [staff] = await server.cells(arn, ['staff']);
  await server.kms.send(new ConnectCustomKeyStoreCommand(named));
  await storeReaches(server, store, 'CONNECTED');
  await server.kms.send(new EncryptCommand({ KeyId: arn, Plaintext: Buffer.from('x') }));
  assert.equal(staff?.use, alone);
});

test('with automatic unlock, the key is evaluated like a KMS key, and the seal or the tenant opens a backup', async () => {
  const { id, hsm } = await user.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });
  const second = await user.createHsm(id, ZONES[1]);
  await user.hsmReaches(id, second, 'ACTIVE');
  const { arn: key } = await keyInStore(server, user, id, hsm);
  const { length } = await user.backups(id);
  await user.deleteHsm(id, second);
  await user.readyBackups(id, length + 1);
  assert.deepEqual(await server.cells(key, actors), [
    { material: onlyThrough('operator'), use: alone },
    both(alone),
    both(alone),
    both(alone),
    both(needs('seal holder', 'tenant')),
  ]);
  const [, , asOne] = await server.cells(key, actors, '--stopped');
  assert.deepEqual(asOne, both(alone), 'the seal opens its HSMs when they are off, too');
});
