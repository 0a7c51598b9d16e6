/** A kill of the API process at each step of connecting and disconnecting. */

import assert from 'node:assert/strict';
import { after, before, beforeEach, test } from 'node:test';
import { connectStore } from '../../../src/kms/key-stores/cloudhsm/connect.ts';
import { disconnectStore } from '../../../src/kms/key-stores/cloudhsm/disconnect.ts';
import type { StoreParts } from '../../../src/kms/key-stores/cloudhsm/stores.ts';
import {
  credentialTable,
  type KeyStoreRecord,
  keyStoreTable,
} from '../../../src/kms/model/cloudhsm-key-store.ts';
import { type AttemptTimer, ERASE } from '../../../src/kms/model/timers.ts';
import { jobTable, kindPrefix } from '../../../src/platform/jobs/job-record.ts';
import { PASSWORD, TestKeyStore } from '../../support/key-store.ts';

const store = new TestKeyStore();
let id = '';
let keyId = '';
let blob: Uint8Array;
before(async () => {
  await store.start();
  id = await store.create();
  await store.connect(id);
  keyId = await store.createKey(id);
  const request = { KeyId: keyId, Plaintext: Buffer.from('kept') };
  blob = (await store.kms.call('Encrypt', request)).CiphertextBlob;
  await store.disconnect(id);
});
after(() => store.stop());

beforeEach(async () => {
  await store.setPassword(PASSWORD);
  await store.kms.call('UpdateCustomKeyStore', { CustomKeyStoreId: id, KeyStorePassword: PASSWORD });
});

class Killed extends Error {}

async function record(): Promise<KeyStoreRecord> {
  const { account, region } = { account: '111122223333', region: 'eu-central-1' };
  const found = await store.kms.rows.get(keyStoreTable, `${account}/${region}/${id}`);
  assert.ok(found);
  return found.value;
}

/** Runs the job up to its n-th commit, which succeeds or not. Returns whether it got so far. */
async function cut(
  job: (timer: AttemptTimer, parts: StoreParts) => Promise<void>,
  at: number,
  made: boolean,
): Promise<boolean> {
  const { account, region, attempt } = await record();
  const { events } = store.kms.stores;
  let commits = 0;
  const parts: StoreParts = {
    ...store.kms.stores,
    events: {
      begin: () => events.begin(),
      async commit(change, event) {
        commits += 1;
        if (commits === at && !made) throw new Killed();
        await events.commit(change, event);
        if (commits === at) throw new Killed();
      },
    },
  };
  try {
    await job({ account, region, storeId: id, attempt }, parts);
    return false;
  } catch (error) {
    assert.ok(error instanceof Killed, String(error));
    return true;
  } finally {
    // A killed API process loses its memory.
    store.kms.stores.connections.close({ account, region, id });
  }
}

const decrypts = async () => {
  const { Plaintext } = await store.kms.call('Decrypt', { CiphertextBlob: blob });
  assert.equal(Buffer.from(Plaintext).toString(), 'kept');
};

for (const at of [1, 2]) {
  for (const made of [false, true]) {
    test(`a connect that is interrupted ${made ? 'after' : 'before'} commit ${at} is completed by the next run`, async () => {
      await store.kms.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
      assert.ok(await cut(connectStore, at, made));
      await store.settles(id, 'CONNECTED');
      await decrypts();
      assert.equal((await record()).credential.state, 'own');
      assert.equal((await store.kms.rows.scan(credentialTable, '', { limit: 9 })).length, 1);
      await store.disconnect(id);
      assert.equal((await record()).credential.state, 'discarded');
    });

    test(`a disconnect after a connect that was interrupted ${made ? 'after' : 'before'} commit ${at} leaves no password`, async () => {
      await store.kms.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
      assert.ok(await cut(connectStore, at, made));
      await store.disconnect(id);
      const { credential } = await record();
      // If nothing was stored yet, the tenant's password is still valid.
      const untouched = at === 1 && !made;
      assert.equal(credential.state, untouched ? 'given' : 'discarded');
      const left = await store.kms.rows.scan(credentialTable, '', { limit: 9 });
      assert.equal(left.length, untouched ? 1 : 0);
    });
  }
}

test('repeated interrupted connects do not lock the user out', async () => {
  await store.kms.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
  for (let i = 0; i < 6; i += 1) assert.ok(await cut(connectStore, i === 0 ? 2 : 1, false));
  await store.settles(id, 'CONNECTED');
  await decrypts();
  await store.disconnect(id);
});

test('a disconnect is complete once it is committed', async () => {
  await store.connect(id);
  await store.kms.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
  assert.ok(await cut(disconnectStore, 1, true));
  await store.settles(id, 'DISCONNECTED');
  assert.equal((await record()).credential.state, 'discarded');
});

test('a disconnect that loses its receipt reports that, and keeps no password', async () => {
  await store.connect(id);
  await store.kms.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
  assert.ok(await cut(disconnectStore, 1, false));
  await store.settles(id, 'DISCONNECTED');
  assert.equal((await record()).credential.state, 'destroyed');
  assert.deepEqual(await store.kms.rows.scan(credentialTable, '', { limit: 1 }), []);
});

test('jobs left by earlier calls do nothing', async () => {
  await store.kms.call('ConnectCustomKeyStore', { CustomKeyStoreId: id });
  await store.kms.call('DisconnectCustomKeyStore', { CustomKeyStoreId: id });
  await store.settles(id, 'DISCONNECTED');
  assert.equal((await record()).credential.state, 'given');
  await store.connect(id);
  await decrypts();
  await store.disconnect(id);
});

test('the commit that drops a password leaves its erasure to a job, which may wait for a snapshot', async () => {
  for (const [operation, job] of [
    ['ConnectCustomKeyStore', connectStore],
    ['DisconnectCustomKeyStore', disconnectStore],
  ] as const) {
    await store.kms.runJobs();
    await store.kms.call(operation, { CustomKeyStoreId: id });
    const { account, region, attempt } = await record();
    await job({ account, region, storeId: id, attempt }, store.kms.stores);
    assert.equal(await store.kms.rows.count(jobTable, kindPrefix(ERASE)), 1, operation);
  }
});
