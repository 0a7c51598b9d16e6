/** A copy of a cluster's former key gets no password from a client that has pinned the new one. */
import assert from 'node:assert/strict';
import type { KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { createServer } from 'node:tls';
import { compareHeads } from '../../../src/cli/commands/hsm/audit/heads.ts';
import { checkPins } from '../../../src/cli/hsm-client/cluster-key-pins.ts';
import { statePath } from '../../../src/cli/installation/user-state.ts';
import { followRenewal } from '../../../src/cloudhsm/lifecycle/certificates.ts';
import { isSuccession, reportedKeys } from '../../../src/cloudhsm/lifecycle/cluster-keys.ts';
import type { ClusterRecord } from '../../../src/cloudhsm/model/cluster.ts';
import { hsmCertificate, newKey } from '../../../src/keys/hsm/certificates.ts';
import { recertifyCluster } from '../../../src/keys/hsm/client/one-time-ca.ts';
import { certify, newClusterKey } from '../../../src/keys/hsm/cluster-key.ts';
import type { ValueOf } from '../../../src/keys/hsm/files/objects.ts';
import { lineHash } from '../../../src/keys/hsm/protocol/audit.ts';
import {
  certificateFingerprint,
  MAX_KEY_REPLACEMENTS,
  parseCertificate,
} from '../../../src/keys/hsm/protocol/chain.ts';
import { ALPN } from '../../../src/keys/hsm/protocol/messages.ts';
import type { HsmStatus } from '../../../src/keys/hsm-host/messages.ts';
import { connectToHsm } from '../../../src/kms/key-stores/cloudhsm/login.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import { HsmCommands } from '../../support/hsm-command.ts';
import type { HostedHsm } from '../../support/hsm-host.ts';
import { copyVault } from '../../support/hsm-vault.ts';
import { waitFor } from '../../support/polling.ts';

const cluster = new TestCluster();
after(() => cluster.remove());
const asAdmin = ['--user', 'admin', '--password-file', 'admin.txt'];
const ids = { clusterId: cluster.clusterId, hsmId: 'hsm-first234567' };
let hsm: HostedHsm;
let commands: HsmCommands;
let inactive: ValueOf<'cluster'>;

const copyCluster = (): ValueOf<'cluster'> => copyVault(hsm).get('cluster', 'cluster') ?? assert.fail();

/**
 * Asserts that neither a command, the bridge nor a key store sends anything to an impostor with these
 * certificates.
 */
async function assertRefused(key: KeyObject, cert: string, clusterKey: string): Promise<void> {
  let heard = 0;
  const options = { key: key.export({ type: 'pkcs8', format: 'pem' }), cert, ALPNProtocols: [ALPN] };
  const impostor = createServer(options, (socket) => {
    socket
      .on('error', () => undefined)
      .on('data', ({ length }) => {
        heard += length;
        socket.destroy();
      });
  });
  await once(impostor.listen(0, '127.0.0.1').unref(), 'listening');
  const address = { host: '127.0.0.1', port: (impostor.address() as AddressInfo).port };
  for (const args of [
    ['user', 'list', ...asAdmin],
    ['pkcs11', '--stdio'],
  ]) {
    const { stderr } = await commands.run(args, { env: { LOCKHOLM_HSM: `127.0.0.1:${address.port}` } });
    assert.match(stderr, /Nothing was sent to it/);
  }
  const trusted = {
    clusterId: ids.clusterId,
    trustAnchor: cluster.ca.certificate,
    clusterCertificate: certificateFingerprint(parseCertificate((await hsm.describe()).clusterCertificate)),
  };
  const member = { id: ids.hsmId, zone: '', serves: true, address, clusterKey };
  assert.equal(await refusal(connectToHsm(member, trusted)), 'untrusted');
  impostor.close();
  assert.equal(heard, 0);
}

async function assertUseless(copied: ValueOf<'cluster'>, pinned: string): Promise<void> {
  const key = newKey();
  const forked = { ...copied, ...newClusterKey(copied, []) };
  await assertRefused(key, certify(key, ids, 'active', copied) + copied.certificate, pinned);
  await assertRefused(key, certify(key, ids, 'active', forked) + copied.certificate, pinned);
  const renamed = { ...ids, clusterId: 'cluster-another2345' };
  await assertRefused(key, certify(key, renamed, 'active', copied) + copied.certificate, pinned);
}

test('a key that was copied before activation gets no password', async () => {
  hsm = await cluster.first({ mode: 'automatic' });
  await cluster.initialize(hsm);
  commands = new HsmCommands(cluster, hsm);
  inactive = copyCluster();
  const made = await commands.json<Record<string, string>>(
    'cluster',
    'activate',
    '--automatic-unlock',
    '--password-file',
    'admin.txt',
  );
  assert.ok(!copyCluster().key.equals(inactive.key));
  await assertUseless(inactive, made['cluster-key'] ?? '');
  await commands.admin('user', 'list');
});

test('the key of a locked HSM, which its host has, cannot certify another', async () => {
  const present = copyCluster();
  const locked = newKey();
  const key = newKey();
  const above = certify(locked, ids, 'locked', present) + present.certificate;
  const [pinned = ''] = (await cluster.connect(hsm)).peer.clusterKeys;
  await assertRefused(key, hsmCertificate(key, ids, 'active', locked, above) + above, pinned);
});

test('a replacement reaches every member, lasts, and makes the former key useless', async () => {
  const second = await cluster.join(hsm, 'hsm-second23456');
  const copied = copyCluster();
  const { 'cluster-key': key = '' } = await commands.json<Record<string, string>>(
    'cluster-key',
    'replace',
    ...asAdmin,
  );
  await assertUseless(copied, key);
  assert.equal((await cluster.connect(second)).peer.clusterKeys[0], key);
  await second.kill();
  await waitFor('the member is lost', async () => (await hsm.describe()).online.length === 0);
  const admin = await cluster.login(hsm, ADMIN);
  assert.equal(await refusal(admin.call('replaceClusterKey', {})), 'members-down');
  assert.equal(await refusal(admin.call('setTamperAnswer', { answer: 1 })), 'members-down');
  await second.start();
  await cluster.pair(hsm, second);
  await cluster.live(hsm, second.plan.hsmId);
  assert.equal((await cluster.connect(second)).peer.clusterKeys[0], key);
  const wrong = await commands.run(['user', 'list', ...asAdmin, '--cluster-key', 'a'.repeat(64)]);
  assert.match(wrong.stderr, /not under the pinned cluster key/);
});

test('the server pins a key that all active HSMs have, and none from before activation', async () => {
  const present = copyCluster();
  const { clusterKeys } = (await cluster.connect(hsm)).peer;
  const { certificate: clusterCertificate, trustAnchor } = present;
  const initialization = { clusterCertificate, trustAnchor, activationKey: clusterKeys.at(-2) };
  const row = { clusterKeys, initialization } as ClusterRecord;
  const successorOf = (former: ValueOf<'cluster'>) =>
    ({
      certificate: certify(newKey(), ids, 'active', { ...former, ...newClusterKey(former, []) }),
    }) as HsmStatus;
  const won = successorOf(present);
  const lost = successorOf(present);
  assert.equal(isSuccession(row, reportedKeys(row, lost), [lost, won]), false);
  assert.equal(isSuccession(row, reportedKeys(row, won), [won, won]), true);
  assert.deepEqual(reportedKeys(row, successorOf(inactive)), []);
});

test('the server follows a renewal only if the cluster key has signed it', async () => {
  const present = copyCluster();
  const { clusterKeys } = (await cluster.connect(hsm)).peer;
  const initialization = { clusterCertificate: present.certificate, trustAnchor: present.trustAnchor };
  const row = { clusterKeys, initialization } as ClusterRecord;
  const { anchor: trustAnchor, certificate } = recertifyCluster(ids.clusterId, present.certificate);
  const renewal = { certificate, trustAnchor };
  const report = (signer: ValueOf<'cluster'>) =>
    ({
      certificate: certify(newKey(), ids, 'active', signer),
      clusterCertificate: certificate,
      trustAnchor,
    }) as HsmStatus;
  const renewed = report({ ...present, renewal });
  assert.deepEqual(followRenewal(row, [renewed]), { ...initialization, renewal });
  assert.equal(followRenewal(row, [report(present)]), undefined);
  assert.equal(followRenewal(row, [report({ ...inactive, renewal })]), undefined);
  assert.equal(followRenewal(row, [renewed, report(present)]), undefined);
  const another = recertifyCluster(ids.clusterId, present.certificate);
  assert.equal(followRenewal(row, [{ ...renewed, trustAnchor: another.anchor }]), undefined);
});

test('a pinned key is enforced even if the peer claims another cluster', async () => {
  process.env.XDG_STATE_HOME = commands.path('pins');
  const peerOf = (clusterId: string, keys: string) =>
    ({ clusterId, clusterKeys: keys.split(' '), locked: false }) as never;
  const check = (address: string, clusterId: string, keys: string, given = {}) =>
    refusal(checkPins(peerOf(clusterId, keys), address, given));
  assert.equal(await check('a:1', 'cluster-planted', 'k0'), 'done');
  assert.equal(await check('a:1', 'cluster-real', 'abandoned'), 'done');
  assert.equal(await check('a:1', 'cluster-real', 'k1 k0'), 'done');
  assert.equal(await check('b:1', 'cluster-real', 'abandoned', { clusterId: 'cluster-real' }), 'untrusted');
  assert.equal(await check('a:1', 'cluster-other', 'abandoned'), 'untrusted');
  assert.equal(await check('a:1', 'cluster-planted', 'k0'), 'untrusted');
  assert.equal(await check('a:1', 'cluster-restored', 'k1 k0'), 'done');
  assert.equal(await check('a:1', 'cluster-new', 'n1 n0', { clusterId: 'cluster-new' }), 'done');
  assert.equal(await check('b:1', 'cluster-real', 'k2 k1 k0'), 'done');
  assert.equal(await check('b:1', 'cluster-real', 'k1 k0'), 'untrusted');
  assert.equal(await check('b:1', 'cluster-real', 'k1 k0', { clusterKey: 'k1' }), 'done');

  // A folder in place of a file is unreadable even for root.
  mkdirSync(statePath('cluster-keys', 'cluster-unreadable'));
  assert.equal(await check('b:1', 'cluster-real', 'k2 k1 k0'), 'done');
  assert.equal(await check('b:1', 'cluster-real', 'k1 k0'), 'untrusted');
  assert.equal(await check('c:1', 'cluster-first', 'f0', { clusterId: 'cluster-first' }), 'done');
  const unknown = (clusterId: string, given = {}) => checkPins(peerOf(clusterId, 'u0'), 'd:1', given);
  await assert.rejects(unknown('cluster-unreadable', { clusterId: 'cluster-unreadable' }), /cannot be read/);
  await assert.rejects(unknown('cluster-claimed'), /cannot be read/);
  await unknown('cluster-unreadable', { clusterKey: 'u0' });
});

test('the longest chain of keys serves clients and a new member', async () => {
  const [, second = hsm] = cluster.hsms;
  const admin = await cluster.login(hsm, ADMIN);
  for (let done = 2; done < MAX_KEY_REPLACEMENTS; done += 1) await admin.call('replaceClusterKey', {});
  assert.equal(await refusal(admin.call('replaceClusterKey', {})), 'refused');
  await cluster.join(second, 'hsm-third234567');
  await commands.admin('user', 'list');
});

test('heads reveal a log that was rewritten or rolled back', () => {
  const head = (sequence: number, line: string) => ({ sequence, hash: lineHash(line) });
  assert.deepEqual(compareHeads(['a', 'b'], 1, [head(2, 'b'), head(3, 'c')]), { confirmed: 2, latest: 3 });
  assert.throws(() => compareHeads(['a', 'x'], 1, [head(2, 'b')]), /rewritten/);
  assert.throws(() => compareHeads(['a', 'b'], 1, [head(3, 'c'), head(2, 'b')]), /went back/);
  assert.throws(() => compareHeads(['a'], 1, []), /no head/);
});
