import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { after, before, beforeEach, test } from 'node:test';
import { proveUnlockCode } from '../../../src/keys/hsm/client/unlock.ts';
import { readStoreReceipt } from '../../../src/kms/key-stores/cloudhsm/receipt.ts';
import {
  credentialTable,
  type DiscardedCredential,
  keyStoreTable,
} from '../../../src/kms/model/cloudhsm-key-store.ts';
import { ADMIN } from '../../support/hsm-cluster.ts';
import { PASSWORD, TestKeyStore } from '../../support/key-store.ts';

const store = new TestKeyStore();
let id = '';
before(async () => {
  await store.start();
  id = await store.create();
});
after(() => store.stop());

const request = () => ({ CustomKeyStoreId: id });
/** Disconnected, with a password that an administrator has just set. */
beforeEach(async () => {
  const { ConnectionState: state } = await store.show(id);
  if (state === 'CONNECTED' || state === 'FAILED') await store.disconnect(id);
  await store.setPassword(PASSWORD);
  await store.kms.call('UpdateCustomKeyStore', { ...request(), KeyStorePassword: PASSWORD });
});

async function failure(): Promise<string | undefined> {
  return (await store.connect(id, 'FAILED')).ConnectionErrorCode;
}

async function asAdmin(work: (admin: Awaited<ReturnType<typeof store.cluster.login>>) => Promise<unknown>) {
  const [hsm] = store.hsms;
  assert.ok(hsm);
  const admin = await store.cluster.login(hsm, ADMIN);
  await work(admin);
  admin.close();
}

/** Wrong passwords of kmsuser, on all HSMs. */
async function failures(): Promise<number> {
  let sum = 0;
  for (const hsm of store.hsms) {
    const admin = await store.cluster.login(hsm, ADMIN);
    const { users } = await admin.call('listUsers', {});
    sum += users.find(({ user }) => user === 'kmsuser')?.failures ?? 0;
    admin.close();
  }
  return sum;
}

test('a wrong password is reported, and not retried automatically', async () => {
  await store.kms.call('UpdateCustomKeyStore', { ...request(), KeyStorePassword: 'not-the-password' });
  assert.equal(await failure(), 'INVALID_CREDENTIALS');
  assert.equal(await failures(), 1);
  store.kms.clock.time += 60_000;
  await store.kms.runJobs();
  assert.equal(await failures(), 1);
  // This disconnect changes nothing in the HSMs, so the password still belongs to the tenant.
  await store.disconnect(id);
  await store.kms.call('UpdateCustomKeyStore', { ...request(), KeyStorePassword: PASSWORD });
  await store.connect(id);
});

test('a user that is logged in, missing or not a crypto user is reported as such', async () => {
  const [hsm] = store.hsms;
  assert.ok(hsm);
  const tenant = await store.cluster.login(hsm, { user: 'kmsuser', password: PASSWORD });
  assert.equal(await failure(), 'USER_LOGGED_IN');
  tenant.close();
  await store.disconnect(id);

  await asAdmin((admin) => admin.call('deleteUser', { user: 'kmsuser' }));
  // HSMs do not reveal which users exist.
  assert.equal(await failure(), 'INVALID_CREDENTIALS');
  await store.disconnect(id);
  await asAdmin((admin) => admin.call('createUser', { user: 'kmsuser', role: 0, password: PASSWORD }));
  assert.equal(await failure(), 'USER_NOT_FOUND');
  await store.disconnect(id);
  await asAdmin((admin) => admin.call('deleteUser', { user: 'kmsuser' }));
  await store.setPassword(PASSWORD, 'createUser');
});

test('a deleted cluster and another program at its address are reported as such', async () => {
  const { hsms } = store;
  store.shown = undefined;
  const gone = await store.kms.error('ConnectCustomKeyStore', request());
  assert.equal(gone.code, 'CloudHsmClusterNotActiveException');
  store.shown = {};
  await store.kms.call('ConnectCustomKeyStore', request());
  store.shown = undefined;
  assert.equal((await store.settles(id, 'FAILED')).ConnectionErrorCode, 'CLUSTER_NOT_FOUND');
  store.shown = {};
  await store.disconnect(id);
  // Another program at the address of the HSM.
  let bytes = 0;
  const impostor = createServer((socket) => {
    socket.on('data', (data) => {
      bytes += data.length;
      socket.destroy();
    });
    socket.on('error', () => undefined);
  }).listen(0, '127.0.0.1');
  await once(impostor, 'listening');
  const { port } = impostor.address() as AddressInfo;
  store.shown = {
    hsms: hsms.map(({ plan }, i) => ({
      id: plan.hsmId,
      zone: String(i),
      address: { host: '127.0.0.1', port },
      serves: true,
    })),
  };
  assert.equal(await failure().finally(() => impostor.close()), 'NETWORK_ERRORS');
  assert.ok(bytes > 0);
  store.shown = {};
  await store.settles(id, 'CONNECTED');
});

test('with locked HSMs the store fails, and connects automatically after one is unlocked', async () => {
  for (const hsm of store.hsms) {
    await hsm.kill();
    await hsm.start();
  }
  assert.equal(await failure(), 'INSUFFICIENT_CLOUDHSM_HSMS');
  const [first, second] = store.hsms;
  assert.ok(first && second);
  await store.cluster.unlock(first);
  await store.settles(id, 'CONNECTED');
  // The stored password cannot unlock an HSM.
  assert.equal((await second.describe()).state, 'locked');
  await store.cluster.unlock(second);
  await store.cluster.pair(first, second);
  await store.cluster.live(first, second.plan.hsmId);
});

test('after a restart of its HSMs a connected store needs them unlocked', async () => {
  const { kms } = store;
  await store.connect(id);
  const KeyId = await store.createKey(id);
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext: Buffer.from('x') });
  const [first, second] = store.hsms;
  assert.ok(first && second);
  for (const hsm of [first, second]) {
    await hsm.kill();
    await hsm.start();
  }
  const { code, message } = await kms.error('Decrypt', { CiphertextBlob });
  assert.equal(code, 'KMSInvalidStateException');
  assert.match(message, /the HSM is locked/);
  assert.equal((await store.show(id)).ConnectionState, 'CONNECTED');
  await store.cluster.unlock(first);
  assert.equal(Buffer.from((await kms.call('Decrypt', { CiphertextBlob })).Plaintext).toString(), 'x');
  const needsBoth = await kms.error('CreateKey', { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: id });
  assert.equal(needsBoth.code, 'CloudHsmClusterInvalidConfigurationException');
  await store.cluster.unlock(second);
  await store.cluster.pair(first, second);
  await store.cluster.live(first, second.plan.hsmId);
  await store.createKey(id);
});

test('a disconnect waits for an HSM, and no key can be used meanwhile', async () => {
  const { kms } = store;
  await store.connect(id);
  const KeyId = await store.createKey(id);
  for (const hsm of store.hsms) {
    await hsm.kill();
    await hsm.start();
  }
  await kms.call('DisconnectCustomKeyStore', request());
  await kms.runJobs();
  kms.clock.time += 10_000;
  await kms.runJobs();
  assert.equal((await store.show(id)).ConnectionState, 'DISCONNECTING');
  const { code } = await kms.error('Encrypt', { KeyId, Plaintext: Buffer.from('x') });
  assert.equal(code, 'KMSInvalidStateException');
  const [first, second] = store.hsms;
  assert.ok(first && second);
  await store.cluster.unlock(first);
  await store.settles(id, 'DISCONNECTING');
  await store.cluster.unlock(second);
  await store.settles(id, 'DISCONNECTED');
  await store.cluster.pair(first, second);
  await store.cluster.live(first, second.plan.hsmId);
});

test('a disconnect asks each HSM that was down before it drops the password', async () => {
  const { kms } = store;
  await store.connect(id);
  const [first, second] = store.hsms;
  assert.ok(first && second);
  await second.kill();
  await second.start();
  const credential = async () => {
    const row = await kms.rows.get(keyStoreTable, `111122223333/eu-central-1/${id}`);
    return row?.value.credential as DiscardedCredential;
  };
  await kms.call('DisconnectCustomKeyStore', request());
  for (let i = 0; i < 3; i += 1) {
    await kms.runJobs();
    kms.clock.time += 5_000;
  }
  const waiting = await credential();
  assert.deepEqual([waiting.state, waiting.notReached], ['unheard', [second.plan.hsmId]]);
  assert.equal((await store.show(id)).ConnectionState, 'DISCONNECTING');
  assert.equal((await kms.rows.scan(credentialTable, '', { limit: 2 })).length, 1);

  // It is active again without the change, and still accepts the password of the store.
  await store.cluster.unlock(second);
  await store.cluster.reaches(second, 'active');
  await store.settles(id, 'DISCONNECTED');
  const settled = await credential();
  assert.deepEqual([settled.state, settled.notReached, settled.later?.length], ['discarded', [], 1]);
  assert.equal(settled.receipt, waiting.receipt);
  const { peer } = await store.cluster.connect(first);
  const later = readStoreReceipt(Buffer.from(settled.later?.[0] ?? '', 'base64'), peer);
  assert.deepEqual([later.type, later.hsmId], ['password', second.plan.hsmId]);
  assert.deepEqual(await kms.rows.scan(credentialTable, '', { limit: 1 }), []);
  await store.cluster.pair(first, second);
  await store.cluster.live(first, second.plan.hsmId);
});

test('a disconnect does not wait for a deleted HSM', async () => {
  const [first, second] = store.hsms;
  assert.ok(first && second);
  await store.connect(id);
  await second.kill();
  await second.start();
  await store.kms.call('DisconnectCustomKeyStore', request());
  await store.settles(id, 'DISCONNECTING');
  const place = { zone: 'a', address: first.address, serves: true };
  store.shown = { hsms: [{ id: first.plan.hsmId, ...place }] };
  await store.settles(id, 'DISCONNECTED');
  store.shown = {};
  await store.cluster.unlock(second);
  await store.cluster.pair(first, second);
  await store.cluster.live(first, second.plan.hsmId);
});

test('a store fails if an administrator changes its password', async () => {
  const { kms } = store;
  await store.connect(id);
  const KeyId = await store.createKey(id);
  await store.setPassword('changed-by-admin');
  const { code, message } = await kms.error('Encrypt', { KeyId, Plaintext: Buffer.from('x') });
  assert.equal(code, 'KMSInvalidStateException');
  assert.match(message, /none of the stored passwords|log in first/);
  assert.equal((await store.settles(id, 'FAILED')).ConnectionErrorCode, 'INVALID_CREDENTIALS');
  // Wrong passwords delay other logins, and a restart of the server would retry connected stores.
  const tried = await failures();
  assert.ok(tried <= store.hsms.length, `${tried} tries`);
  await kms.error('Encrypt', { KeyId, Plaintext: Buffer.from('x') });
  assert.equal(await failures(), tried);
  await store.disconnect(id);
  const stored = await kms.rows.get(keyStoreTable, `111122223333/eu-central-1/${id}`);
  assert.ok(stored && 'state' in stored.value.credential);
  assert.equal(stored.value.credential.state, 'destroyed');
});

/** This test comes last, because it blocks logins from this address for a while. */
test('wrong passwords of others do not delay a store with a random password', async () => {
  const given = randomBytes(16).toString('hex');
  await store.setPassword(given);
  await store.kms.call('UpdateCustomKeyStore', { ...request(), KeyStorePassword: given });
  for (const hsm of store.hsms) {
    const stranger = await store.cluster.connect(hsm);
    const guess = { user: 'kmsuser', password: 'not-the-password', alone: false };
    const guesses = Array.from({ length: 12 }, () => stranger.call('login', guess));
    const [last] = (await Promise.allSettled(guesses)).slice(-1);
    assert.equal(last?.status === 'rejected' && last.reason.code, 'too-many-tries');
  }
  await store.connect(id);
  await store.disconnect(id);

  const [hsm] = store.hsms;
  assert.ok(hsm);
  const admin = await store.cluster.connect(hsm);
  await proveUnlockCode(admin, store.cluster.unlockCode);
  await admin.call('login', { ...ADMIN, alone: false });
  await admin.call('changePassword', { user: 'kmsuser', password: PASSWORD });
  await store.kms.call('UpdateCustomKeyStore', { ...request(), KeyStorePassword: PASSWORD });
  assert.equal(await failure(), 'USER_LOCKED_OUT');
});
