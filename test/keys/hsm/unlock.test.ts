/** The unlock code never leaves the client, and a key is sent only to the HSM that it belongs to. */
import assert from 'node:assert/strict';
import { createSecretKey, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { unlock } from '../../../src/keys/hsm/client/unlock.ts';
import { formatSuperblock, isAuthentic, type Superblock } from '../../../src/keys/hsm/files/superblock.ts';
import { parseCode } from '../../../src/keys/hsm/unlock/code.ts';
import { publicUnlockKey, unlockKeyOf, wrapToUnlockKey } from '../../../src/keys/hsm/unlock/wraps.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import { LockedImpostor, superblockOf } from '../../support/locked-impostor.ts';

const cluster = new TestCluster();
let impostor: LockedImpostor;
let stored: Superblock;

before(async () => {
  const hsm = await cluster.active();
  await hsm.stop();
  stored = superblockOf(hsm);
  impostor = await LockedImpostor.start(hsm);
});
after(async () => {
  impostor.close();
  await cluster.remove();
});

async function unlockImpostor(shown: Superblock, seen = 0): Promise<string> {
  impostor.shown = formatSuperblock(shown);
  impostor.received.length = 0;
  impostor.keys.length = 0;
  const trust = { anchor: cluster.ca.certificate, clusterId: cluster.clusterId, allowLocked: true };
  const connection = await HsmConnection.connect({ address: impostor.address, trust });
  try {
    return await refusal(unlock(connection, cluster.unlockCode, { seen }));
  } finally {
    connection.close();
  }
}

test('an attacker who poses as a locked HSM gets at most its storage key, and never the code', async () => {
  assert.equal(await unlockImpostor(stored), 'done');
  const [key] = impostor.keys;
  assert.ok(key && isAuthentic(stored, createSecretKey(key)), 'the key of this very store');
  const code = parseCode(cluster.unlockCode);
  const scalar = unlockKeyOf(code).export({ type: 'pkcs8', format: 'der' }).subarray(-32);
  const heard = Buffer.concat(impostor.received);
  for (const secret of [cluster.unlockCode, cluster.unlockCode.replaceAll('-', ''), code, scalar])
    assert.equal(heard.indexOf(secret), -1);
});

test('a key that belongs to other data is not sent', async () => {
  const unlockKey = publicUnlockKey(unlockKeyOf(parseCode(cluster.unlockCode)));
  const ofBackup = createSecretKey(randomBytes(32));
  const attempts: readonly (readonly [string, Superblock, number?])[] = [
    ['the key of a backup', { ...stored, wraps: [wrapToUnlockKey(unlockKey, ofBackup)] }],
    ['an altered store', { ...stored, mode: 1 }],
    ['the store of another HSM', { ...stored, hsmId: 'hsm-other234567' }],
    ['the store of another cluster', { ...stored, clusterId: 'cluster-other234567' }],
    ['an older store', stored, stored.generation + 1],
  ];
  for (const [what, shown, seen] of attempts) {
    assert.equal(await unlockImpostor(shown, seen), 'untrusted', what);
    assert.deepEqual(impostor.keys, [], what);
  }
  assert.equal(await unlockImpostor({ ...stored, wraps: [] }), 'wrong-credential');
});

test('the generation of the store is visible only after a login', async () => {
  const [hsm] = cluster.hsms;
  assert.ok(hsm);
  await hsm.start();
  await cluster.unlock(hsm);
  const stranger = await cluster.connect(hsm);
  assert.equal((await stranger.call('info', {})).generation, 0);
  const admin = await cluster.login(hsm, ADMIN);
  assert.ok((await admin.call('info', {})).generation >= stored.generation);
});
