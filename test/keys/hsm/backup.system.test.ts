import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { cpSync } from 'node:fs';
import { after, test } from 'node:test';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { unlock } from '../../../src/keys/hsm/client/unlock.ts';
import { identityFingerprint } from '../../../src/keys/hsm/protocol/chain.ts';
import { formatCode } from '../../../src/keys/hsm/unlock/code.ts';
import { CKM, CKO } from '../../../src/keys/pkcs11/constants.ts';
import { refusal, TestCluster } from '../../support/hsm-cluster.ts';
import type { HostedHsm } from '../../support/hsm-host.ts';
import { AES, nested, ObjectClient, READABLE } from '../../support/hsm-objects.ts';

const clusters: TestCluster[] = [];
after(async () => {
  for (const cluster of clusters) await cluster.remove();
});
const newCluster = (): TestCluster => {
  const cluster = new TestCluster();
  clusters.push(cluster);
  return cluster;
};

async function backUp(hsm: HostedHsm): Promise<Buffer> {
  const { size, sha256 } = await hsm.asked.call('backup', {});
  const parts: Buffer[] = [];
  for (let offset = 0; offset < size; ) {
    const { part } = await hsm.asked.call('readBackup', { offset, length: 1000 });
    parts.push(Buffer.from(part));
    offset += part.length;
  }
  const blob = Buffer.concat(parts);
  assert.deepEqual(createHash('sha256').update(blob).digest(), Buffer.from(sha256));
  return blob;
}

async function write(hsm: HostedHsm, blob: Buffer): Promise<void> {
  for (let at = 0; at < blob.length; at += 700) {
    await hsm.asked.call('writeBackup', { part: blob.subarray(at, at + 700) });
  }
}

const AAD = Buffer.from('aad');

test('a backup restores objects, templates, users and receipts into another HSM, with only the unlock code', async () => {
  const cluster = newCluster();
  const one = await cluster.active();
  const alice = await cluster.login(one);
  const { key } = await alice.call('generateKey', { label: 'in-the-backup', usage: 1, extractable: true });
  const plaintext = Buffer.from('text');
  const sealed = Buffer.from(
    (await alice.call('kmsEncrypt', { handle: key.handle, plaintext, aad: AAD })).sealed,
  );
  const { key: wrapping } = await alice.call('generateKey', { label: 'w', usage: 2, extractable: false });
  await alice.call('wrapKey', { handle: key.handle, wrappingHandle: wrapping.handle, mechanism: 2 });
  const before = new ObjectClient(alice);
  const TOKEN = true;
  const pair = await before.pair(
    'prime256v1',
    { TOKEN, EXTRACTABLE: true, DERIVE: true, DERIVE_TEMPLATE: nested({ EXTRACTABLE: false }) },
    { TOKEN },
  );
  await before.set(pair.privateHandle, { EXTRACTABLE: false, LABEL: 'renamed' });
  const point = (await before.get(pair.publicHandle, 'EC_POINT')) ?? AAD;
  await before.derive(pair.privateHandle, point, AES);
  const certificate = await before.create({ TOKEN, CLASS: CKO.CERTIFICATE, CERTIFICATE_TYPE: 0, VALUE: AAD });
  const handles = [pair.privateHandle, pair.publicHandle, certificate];
  const attributesIn = (connection: HsmConnection) =>
    Promise.all(
      handles.map(async (handle) =>
        JSON.stringify(await connection.call('getAttributes', { handle, types: [] })),
      ),
    );
  const attributes = await attributesIn(alice);
  const ecdsa = { type: CKM.ECDSA_SHA256 };
  const blob = await backUp(one);
  const { clusterCertificate } = await one.describe();
  assert.equal(blob.indexOf('in-the-backup'), -1);
  await one.stop();

  const restored = cluster.hsm('hsm-restored2345', {
    bootstrap: 'restore',
    clusterId: 'cluster-restored234',
  });
  await restored.start();
  assert.equal((await restored.describe()).state, 'restoring');
  await write(restored, blob);
  const foreign = { clusterCertificate: `${clusterCertificate}x` };
  assert.equal(await refusal(restored.asked.call('restore', foreign)), 'refused');
  await write(restored, blob);
  await restored.asked.call('restore', { clusterCertificate });
  const { state, identity } = await restored.describe();
  assert.equal(state, 'locked');
  const trust = { identity: identityFingerprint(identity) };
  const pinned = await HsmConnection.connect({ address: restored.address, trust });
  assert.equal(await refusal(unlock(pinned, formatCode(randomBytes(16)))), 'wrong-credential');
  await unlock(pinned, cluster.unlockCode);
  const again = await cluster.login(restored);
  const opened = await again.call('kmsDecrypt', { handle: key.handle, sealed, aad: AAD, check: false });
  assert.equal(Buffer.from(opened.plaintext).toString(), 'text');
  const shown = (await again.call('describeKey', { handle: key.handle })).key;
  assert.deepEqual([shown.lineage, shown.exports], [key.lineage, 1]);
  assert.deepEqual(
    (await again.call('listMembers', {})).members.map(({ hsmId }) => hsmId),
    ['hsm-restored2345'],
  );
  await restored.stop();
  await restored.start();
  await cluster.unlock(restored);
  assert.equal((await restored.describe()).keys, 5);
  const later = new ObjectClient(await cluster.login(restored));
  assert.deepEqual(await attributesIn(later.connection), attributes);
  await later.verify(pair.publicHandle, ecdsa, AAD, await later.sign(pair.privateHandle, ecdsa, AAD));
  assert.equal(await refusal(later.wrap(pair.privateHandle, wrapping.handle)), 'not-extractable');
  assert.equal(await refusal(later.derive(pair.privateHandle, point, READABLE)), 'template-inconsistent');
});

test('altered backups and data that is not a backup are refused', async () => {
  const cluster = newCluster();
  const one = await cluster.active();
  const blob = await backUp(one);
  const { clusterCertificate } = await one.describe();
  const restored = cluster.hsm('hsm-restored2345', { bootstrap: 'restore' });
  await restored.start();
  for (const junk of [Buffer.from('junk'), blob.subarray(0, 100), Buffer.concat([blob, Buffer.alloc(1)])]) {
    await write(restored, junk);
    assert.equal(await refusal(restored.asked.call('restore', { clusterCertificate })), 'refused');
  }
  const altered = Buffer.from(blob);
  altered[altered.length - 1] = (altered.at(-1) ?? 0) ^ 1;
  await write(restored, altered);
  await restored.asked.call('restore', { clusterCertificate });
  const trust = { identity: identityFingerprint((await restored.describe()).identity) };
  const pinned = await HsmConnection.connect({ address: restored.address, trust });
  assert.equal(await refusal(unlock(pinned, cluster.unlockCode)), 'tampered');
  assert.equal((await restored.describe()).state, 'locked');
});

test('an auto-unlock backup is restored without the unlock code on the same server only', async () => {
  const cluster = newCluster();
  const one = await cluster.active({ mode: 'automatic' });
  const blob = await backUp(one);
  const { clusterCertificate } = await one.describe();
  await one.stop();
  const elsewhere = cluster.hsm('hsm-elsewhere234', { bootstrap: 'restore' });
  await elsewhere.start();
  await write(elsewhere, blob);
  await elsewhere.asked.call('restore', { clusterCertificate });
  assert.equal((await elsewhere.describe()).state, 'locked', 'another host secret');
  const here = cluster.hsm('hsm-here2345678', { bootstrap: 'restore' });
  cpSync(one.path('host-secret'), here.path('host-secret'));
  await here.start();
  await write(here, blob);
  await here.asked.call('restore', { clusterCertificate });
  assert.equal((await here.describe()).state, 'active');
});
