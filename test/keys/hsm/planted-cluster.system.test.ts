/**
 * A hostile server chooses the peers of an HSM that joins, so it can make that HSM join a cluster of its own.
 */
import assert from 'node:assert/strict';
import { createSecretKey, type KeyObject, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { connect } from 'node:tls';
import { makePair } from '../../../src/base/processes/socket-pair.ts';
import { routesOf } from '../../../src/base/wire/link.ts';
import { makeBackup } from '../../../src/keys/hsm/backup/backup.ts';
import { newKey, selfSigned, spkiOfKey } from '../../../src/keys/hsm/certificates.ts';
import { encodeValue, kinds } from '../../../src/keys/hsm/files/objects.ts';
import { createPeerLinkHandlers, type ReplicaHooks } from '../../../src/keys/hsm/members/replica.ts';
import { HsmLink } from '../../../src/keys/hsm/protocol/link.ts';
import { PEER_ALPN, PEER_VERSION, peerMessages } from '../../../src/keys/hsm/protocol/peer-messages.ts';
import { wrapToHost } from '../../../src/keys/hsm/unlock/wraps.ts';
import { UnlockedHsm, type UnlockedHsmParts } from '../../../src/keys/hsm/unlocked-hsm.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import type { HostedHsm } from '../../support/hsm-host.ts';
import { copyVault } from '../../support/hsm-vault.ts';
import { waitFor } from '../../support/polling.ts';

/** Connects to an HSM as its peer `hsmId`. Resolves when the HSM has greeted it, or closed the link. */
async function linkTo(
  hsm: HostedHsm,
  hsmId: string,
  key: KeyObject,
  certificate?: string,
  beforeHandshake?: () => Promise<void>,
) {
  const [near, far] = await makePair();
  hsm.send({ type: 'peer', hsmId, server: true }, near);
  await beforeHandshake?.();
  const socket = connect({
    socket: far,
    key: key.export({ type: 'pkcs8', format: 'pem' }),
    cert: certificate ?? selfSigned(key, { clusterId: hsm.plan.clusterId, hsmId }),
    ALPNProtocols: [PEER_ALPN],
    rejectUnauthorized: false,
  });
  await once(socket, 'secureConnect');
  const met = Promise.withResolvers<void>();
  const meet = () => {
    met.resolve();
    return {};
  };
  const routes = routesOf(peerMessages, {
    meet,
    changes: () => ({}),
    caughtUp: () => ({}),
    isExclusive: () => ({ isExclusive: false }),
    compare: () => ({ isSame: true }),
  });
  const link = new HsmLink(socket, peerMessages, {
    routes,
    pauseWhenBlocked: false,
    closed: () => met.resolve(),
  });
  await met.promise;
  return link;
}

test('an HSM that joins one cluster while another sends it keys takes no more from that one', async (t) => {
  const planted = new TestCluster();
  t.after(() => planted.remove());
  const hostile = await planted.active({ mode: 'automatic' });
  const lured = planted.hsm('hsm-lured234567', { bootstrap: 'join' });
  await lured.start();
  const admin = await planted.login(hostile, ADMIN);
  const realKey = newKey();
  await admin.call('approveMember', { hsmId: 'hsm-real2345678', identity: spkiOfKey(realKey) });
  await admin.call('approveMember', { hsmId: lured.plan.hsmId, identity: (await lured.describe()).identity });
  const vault = copyVault(hostile);
  const real = await linkTo(lured, 'hsm-real2345678', realKey);
  const forged = await linkTo(lured, hostile.plan.hsmId, vault.get('identity', 'identity')?.key ?? realKey);
  // This clock overflows when the HSM records its new identity, just after it has joined.
  const clock = Number.MAX_SAFE_INTEGER;
  const changes = vault.changesMissingFrom(new Map()).map((change) => ({ ...change, clock }));
  await forged.call('changes', { changes });
  const held = [{ origin: 'hsm-other234567', sequence: 1 }];
  assert.notEqual(await refusal(forged.call('caughtUp', { held })), 'done');
  assert.equal((await lured.describe()).state, 'active');
  assert.equal(await refusal(real.call('changes', { changes: [] })), 'unavailable');
});

test('an approved HSM that has joined another cluster gets no keys', async (t) => {
  const real = new TestCluster();
  const planted = new TestCluster();
  t.after(() => Promise.all([real.remove(), planted.remove()]));
  const [member, hostile] = await Promise.all([real.active(), planted.active({ hsmId: 'hsm-hostile2345' })]);
  await (await real.login(member)).call('generateKey', { label: 'secret', usage: 0, extractable: false });
  const lured = await planted.join(hostile, 'hsm-lured234567');
  for (const [cluster, by, approved] of [
    [planted, lured, member],
    [real, member, lured],
  ] as const) {
    const { identity } = await approved.describe();
    await (await cluster.login(by, ADMIN)).call('approveMember', { hsmId: approved.plan.hsmId, identity });
  }
  let isRefused = false;
  member.onPeerLost = () => {
    isRefused = true;
  };
  await real.pair(member, lured);
  await waitFor('an outcome', async () => isRefused || (await lured.describe()).keys > 0);
  assert.equal((await lured.describe()).keys, 0);
  assert.ok(!(await member.describe()).members.includes(hostile.plan.hsmId));
});

const LURED = 'hsm-lured234567';

/** A real cluster and a planted one, which have both approved the same new HSM. */
async function approvedTwice(t: TestContext, bootstrap: 'join' | 'restore') {
  const [real, planted] = [new TestCluster(), new TestCluster()];
  t.after(() => Promise.all([real.remove(), planted.remove()]));
  const lured = planted.hsm(LURED, { bootstrap });
  const [member, hostile] = await Promise.all([
    real.active({ mode: 'automatic' }),
    planted.active({ hsmId: 'hsm-hostile2345', mode: 'automatic' }),
    lured.start(),
  ]);
  const { identity } = await lured.describe();
  const approved = Buffer.from(identity);
  for (const each of [member, hostile]) await each.asked.call('approveMember', { hsmId: LURED, identity });
  return { real, planted, member, hostile, lured, approved };
}

/** Whether a member accepts the identity that is in the files of another HSM. */
async function admitsStoredIdentity(member: HostedHsm, other: HostedHsm): Promise<boolean> {
  const { key, certificate } = copyVault(other).get('identity', 'identity') ?? assert.fail();
  const link = await linkTo(member, LURED, key, certificate);
  const { clusterId } = member.plan;
  const hello = { version: PEER_VERSION, clusterId, hsmId: LURED, joining: true, held: [] };
  return (await refusal(link.call('meet', hello))) === 'done';
}

/** Restores a backup of `source` that a server has forged, so that the host secret of `into` opens it. */
async function restoreForged(into: HostedHsm, source: HostedHsm): Promise<void> {
  const secret = createSecretKey(readFileSync(into.path('host-secret')));
  const parts: Partial<UnlockedHsmParts> = { vault: copyVault(source), ids: source.plan };
  const forged = new UnlockedHsm(parts as UnlockedHsmParts);
  await into.asked.call('writeBackup', { part: makeBackup(forged, (key) => [wrapToHost(secret, key)]) });
  await into.asked.call('restore', { clusterCertificate: forged.cluster.certificate });
}

test('the files of an HSM that joined a planted cluster do not open the cluster that approved it', async (t) => {
  const { planted, member, hostile, lured } = await approvedTwice(t, 'join');
  await planted.pair(hostile, lured);
  await planted.live(hostile, LURED);
  assert.equal(await admitsStoredIdentity(hostile, lured), true);
  assert.equal(await admitsStoredIdentity(member, lured), false);
});

test('the files of an HSM that restored a planted backup do not open the cluster that approved it', async (t) => {
  const { member, hostile, lured } = await approvedTwice(t, 'restore');
  await restoreForged(lured, hostile);
  assert.equal(await admitsStoredIdentity(member, lured), false);
});

test('an HSM that joined a restored copy is not admitted to the original, which has the same key', async (t) => {
  const real = new TestCluster();
  t.after(() => real.remove());
  const copy = real.hsm('hsm-copy2345678', { bootstrap: 'restore' });
  const lured = real.hsm(LURED, { bootstrap: 'join' });
  const [member] = await Promise.all([real.active({ mode: 'automatic' }), copy.start(), lured.start()]);
  await restoreForged(copy, member);
  const identity = Buffer.from((await lured.describe()).identity);
  for (const each of [member, copy]) await each.asked.call('approveMember', { hsmId: LURED, identity });
  await real.pair(copy, lured);
  await real.live(copy, LURED);
  assert.equal(await admitsStoredIdentity(member, lured), false);
});

test('a handshake that began under the approved identity is dropped once the HSM has joined', async (t) => {
  const planted = new TestCluster();
  t.after(() => planted.remove());
  const hostile = await planted.active({ mode: 'automatic' });
  const lured = planted.hsm(LURED, { bootstrap: 'join' });
  await lured.start();
  const [late, key] = ['hsm-late2345678', newKey()];
  await hostile.asked.call('approveMember', { hsmId: late, identity: spkiOfKey(key) });
  await hostile.asked.call('approveMember', { hsmId: LURED, identity: (await lured.describe()).identity });
  const link = await linkTo(lured, late, key, undefined, async () => {
    await planted.pair(hostile, lured);
    await planted.reaches(lured, 'active');
  });
  assert.equal(await refusal(link.call('changes', { changes: [] })), 'unavailable');
});

test('an HSM that is killed before any member knows its new identity is admitted, and spends the approval', async (t) => {
  const { real, member, lured, approved } = await approvedTwice(t, 'join');
  // This link stands in for the member, which therefore learns nothing.
  const vault = copyVault(member);
  const link = await linkTo(
    lured,
    member.plan.hsmId,
    vault.get('identity', 'identity')?.key ?? assert.fail(),
  );
  await link.call('changes', { changes: vault.changesMissingFrom(new Map()) });
  await link.call('caughtUp', { held: [] });
  await lured.kill();
  await lured.start();
  const admin = await real.login(member, ADMIN);
  const recorded = async () => {
    const { members } = await admin.call('listMembers', {});
    return Buffer.from(members.find(({ hsmId }) => hsmId === LURED)?.identity ?? assert.fail());
  };
  assert.deepEqual(await recorded(), approved);
  await real.pair(member, lured);
  await real.live(member, LURED);
  const { identity } = await lured.describe();
  assert.notDeepEqual(Buffer.from(identity), approved);
  assert.deepEqual(await recorded(), Buffer.from(identity));

  // A second record of the same approval arrives late.
  await member.asked.call('approveMember', { hsmId: LURED, identity: approved });
  await waitFor('the approval is spent again', async () => (await recorded()).equals(identity));
});

test('an HSM refuses to restore a cluster that is not activated', async (t) => {
  const planted = new TestCluster();
  t.after(() => planted.remove());
  const lured = planted.hsm(LURED, { bootstrap: 'restore' });
  const [unactivated] = await Promise.all([planted.first(), lured.start()]);
  assert.equal(await refusal(restoreForged(lured, unactivated)), 'refused');
});

test('the id of a former member does not spare an HSM the proof that it joined this cluster', async (t) => {
  const real = new TestCluster();
  t.after(() => real.remove());
  const member = await real.active();
  const hsmId = 'hsm-former23456';
  const key = newKey();
  const former = await real.join(member, hsmId);
  const admin = await real.login(member, ADMIN);
  await admin.call('replaceClusterKey', {});
  await former.kill();
  await admin.call('approveMember', { hsmId, identity: spkiOfKey(key) });
  const link = await linkTo(member, hsmId, key);
  const hello = { version: PEER_VERSION, clusterId: real.clusterId, hsmId, joining: false, held: [] };
  assert.equal(await refusal(link.call('meet', hello)), 'unavailable');
});

test('an HSM refuses to join a cluster that is not activated', async () => {
  const handlers = createPeerLinkHandlers({ isJoining: () => true } as ReplicaHooks);
  const none = Buffer.alloc(0);
  const receive = async (unlockKey: Buffer) => {
    const texts = { csr: '', certificate: '', trustAnchor: '' };
    const cluster = { ...texts, key: newKey(), unlockKey, formerUnlockKey: none, mode: 0, tamperAnswer: 0 };
    const change = {
      kind: kinds.cluster.number,
      id: 'cluster',
      origin: 'a',
      sequence: 1,
      clock: 1,
      removed: false,
    };
    await handlers.receive([{ ...change, content: encodeValue('cluster', cluster) }], {
      hsmId: 'a',
      identity: none,
      certificate: new X509Certificate(selfSigned(cluster.key, { clusterId: 'a', hsmId: 'a' })),
    });
  };
  await receive(Buffer.alloc(32, 1));
  await assert.rejects(receive(none), /only an activated cluster/);
});
