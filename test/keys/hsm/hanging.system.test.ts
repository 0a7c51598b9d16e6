/** An HSM that stops answering without closing its connections, as when a network drops packets. */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { certificateFingerprint, parseCertificate } from '../../../src/keys/hsm/protocol/chain.ts';
import { keyUsages } from '../../../src/keys/hsm/protocol/values.ts';
import { eraseKey } from '../../../src/kms/key-stores/cloudhsm/erase-key.ts';
import { StorePool } from '../../../src/kms/key-stores/cloudhsm/pool.ts';
import { type KeyStoreRecord, KMS_USER } from '../../../src/kms/model/cloudhsm-key-store.ts';
import { TestApplication, u32 } from '../../cli/pkcs11-bridge/application.ts';
import { bridgeTo } from '../../cli/pkcs11-bridge/cluster.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import { waitFor } from '../../support/polling.ts';
import { WITHOUT_BACKUPS } from '../../support/without-backups.ts';

const cluster = new TestCluster();
const first = await cluster.active();
const password = 'kms-password';
await (await cluster.login(first, ADMIN)).call('createUser', { user: KMS_USER, password, role: 1 });
const second = await cluster.join(first, 'hsm-second23456');
const { clusterId } = cluster;
const trustAnchor = cluster.ca.certificate;
const clusterCertificate = certificateFingerprint(
  parseCertificate((await first.describe()).clusterCertificate),
);
const store = { clusterId, clusterCertificate, trustAnchor } as KeyStoreRecord;
const hsms = cluster.hsms.map(({ plan, address }) => ({ id: plan.hsmId, zone: '', address, serves: true }));
const lost: string[] = [];
const found = { id: clusterId, state: 'ACTIVE', trustAnchor, clusterCertificateFingerprint: '', hsms, lost };
const ignore = () => undefined;
const pool = new StorePool({
  store,
  passwords: async () => [['current', password]],
  clusters: { find: async () => found, ...WITHOUT_BACKUPS },
  warn: ignore,
  refused: ignore,
});
after(() => {
  pool.close();
  return cluster.remove();
});
const NEW_KEY = { label: 'k', usage: keyUsages.indexOf('kms'), extractable: false };

async function handlesOf(connection: HsmConnection) {
  const { keys } = await connection.call('findKeys', { label: '', after: '', limit: 10 });
  return keys.map(({ handle }) => handle);
}

test('a key of a key store is not erased everywhere while a lost HSM may have it', async () => {
  const isErasedEverywhere = async () => {
    const { key } = await pool.run(({ connection }) => connection.call('generateKey', NEW_KEY));
    const material = { store, handle: key.handle };
    return (await eraseKey(material, { pool: async () => pool }, ignore))?.everywhere;
  };
  assert.equal(await isErasedEverywhere(), true);
  lost.push('hsm-lost2345678');
  assert.equal(await isErasedEverywhere(), false);
});

test('the bridge, a key store and a member all give up on a hanging HSM, which catches up later', async () => {
  await using app = new TestApplication(bridgeTo(cluster).cluster);
  const session = await app.login();
  const alice = await cluster.login(second);
  const usersOfPool = () =>
    Promise.all(
      hsms.map(() => pool.run(({ connection, hsmId }) => connection.call('info', {}).then(() => hsmId))),
    );
  await waitFor('the store uses both HSMs', async () => new Set(await usersOfPool()).size === 2);

  // Applications look for their key by its label, and use what they find.
  const findNewKey = async () => {
    const other = await cluster.login(second);
    await waitFor('another client finds the key', async () => (await handlesOf(other)).length > 0);
    return handlesOf(other);
  };

  process.kill(first.pid, 'SIGSTOP');
  const [used, created, seen] = await Promise.all([
    usersOfPool(),
    refusal(alice.call('generateKey', NEW_KEY)),
    findNewKey(),
    app.call('C_GenerateRandom', session, u32(8)),
  ]);
  assert.deepEqual(used, [second.plan.hsmId, second.plan.hsmId]);
  assert.equal(created, 'members-down');
  assert.deepEqual((await second.describe()).online, []);

  process.kill(first.pid, 'SIGCONT');
  await cluster.pair(first, second);
  await cluster.live(second, first.plan.hsmId);
  const { key } = await alice.call('generateKey', NEW_KEY);
  assert.deepEqual(await handlesOf(await cluster.login(first)), [...seen, key.handle].sort());
});

test('a member that hangs while an administrator is deleted is no longer listed as online', async () => {
  const admin = await cluster.login(second, ADMIN);
  await admin.call('createUser', { user: 'spare', password, role: 0 });
  process.kill(first.pid, 'SIGSTOP');
  assert.equal(await refusal(admin.call('deleteUser', { user: 'spare' })), 'members-down');
  assert.deepEqual((await second.describe()).online, []);
});
