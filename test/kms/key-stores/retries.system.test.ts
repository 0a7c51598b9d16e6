/** CreateKey tries another HSM if one does not answer. The first may have stored a key by then. */
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { newKeyId, parseKeyId } from '../../../src/base/ids.ts';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { keyUsages } from '../../../src/keys/hsm/protocol/values.ts';
import { deleteLeftovers } from '../../../src/kms/key-stores/cloudhsm/erase-key.ts';
import { KMS_USER, keyStoreTable } from '../../../src/kms/model/cloudhsm-key-store.ts';
import { ADMIN, TestCluster } from '../../support/hsm-cluster.ts';
import { PASSWORD, TestKeyStore } from '../../support/key-store.ts';

const store = new TestKeyStore();
after(() => store.stop());
await store.start();
const id = await store.create();
await store.connect(id);
const { kms, cluster } = store;
const [first, second] = store.hsms;
assert.ok(first && second);

const countKeys = () => Promise.all(store.hsms.map(async (hsm) => (await hsm.describe()).keys));

function loseNextReply(t: TestContext): void {
  const { call } = HsmConnection.prototype;
  let replies = 0;
  const lossy: typeof call = async function (this: HsmConnection, name, request) {
    const reply = await call.bind(this)(name, request);
    if (name === 'generateKey' && ++replies === 1) throw new HsmError('unavailable', 'the reply was lost');
    return reply;
  };
  t.mock.method(HsmConnection.prototype, 'call', lossy);
}

test('after a lost reply, the HSMs have one key for the KMS key, and it works', async (t) => {
  loseNextReply(t);
  const KeyId = await store.createKey(id);
  assert.deepEqual(await countKeys(), [1, 1]);
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext: Buffer.from('x') });
  assert.equal(Buffer.from((await kms.call('Decrypt', { CiphertextBlob })).Plaintext).toString(), 'x');
});

test('a retry does not delete the key of a rival call that chose the same id', async (t) => {
  const KeyId = await store.createKey(id);
  const [stored] = await kms.rows.scan(keyStoreTable, '', { limit: 1 });
  assert.ok(stored);
  loseNextReply(t);
  await kms.kms.storeBackend.create(stored.value, parseKeyId(KeyId) ?? assert.fail(), { isIdChosen: true });
  assert.ok((await kms.call('Encrypt', { KeyId, Plaintext: Buffer.from('x') })).CiphertextBlob);
});

test('while a member hangs, no KMS key is created, and no key is left in the other HSMs', async () => {
  const third = await cluster.join(first, 'hsm-third234567');
  await cluster.pair(second, third);
  await cluster.live(second, third.plan.hsmId);
  const before = await countKeys();

  process.kill(third.pid, 'SIGSTOP');
  const { code } = await kms.error('CreateKey', { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: id });
  assert.equal(code, 'CloudHsmClusterInvalidConfigurationException');

  await third.kill();
  kms.clock.time += 600_001;
  await kms.runJobs();
  assert.deepEqual(await countKeys(), before);
});

test('the deletion of leftovers leaves a key of another user alone, and accepts that one is gone already', async (t) => {
  const cluster = new TestCluster();
  t.after(() => cluster.remove());
  const hsm = await cluster.active();
  const credentials = { user: KMS_USER, password: PASSWORD };
  await (await cluster.login(hsm, ADMIN)).call('createUser', { ...credentials, role: 1 });
  const alice = await cluster.login(hsm);
  const kmsUser = await cluster.login(hsm, credentials);
  const label = newKeyId();
  const request = { label, usage: keyUsages.indexOf('data'), extractable: false };
  const { handle } = (await alice.call('generateKey', request)).key;
  await alice.call('shareKey', { handle, user: KMS_USER });
  const { key: leftover } = await kmsUser.call('generateKey', request);
  const found = await kmsUser.call('findKeys', { label, after: '', limit: 10 });
  await kmsUser.call('deleteKey', { handle: leftover.handle });
  t.mock.method(kmsUser, 'call', async () => found, { times: 1 });

  await deleteLeftovers(kmsUser, label);
  assert.equal((await alice.call('describeKey', { handle })).key.label, label);
});
