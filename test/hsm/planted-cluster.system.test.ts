/** A hostile server chooses the peers of an HSM that joins, so it can make that HSM join a cluster of its own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { newKey } from '../../src/hsm/certificates.ts';
import { encodeValue, kinds } from '../../src/hsm/files/objects.ts';
import { createPeerLinkHandlers, type ReplicaHooks } from '../../src/hsm/members/replica.ts';
import { ADMIN, TestCluster } from '../support/hsm-cluster.ts';

test('an approved HSM that has joined another cluster gets no keys', async (t) => {
  const [real, planted] = [new TestCluster(), new TestCluster()];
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
  await real.until(async () => isRefused || (await lured.describe()).keys > 0, 'an outcome');
  assert.equal((await lured.describe()).keys, 0);
  assert.ok(!(await member.describe()).members.includes(hostile.plan.hsmId));
});

test('an HSM takes no cluster from a peer that the tenant could still activate', async () => {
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
    });
  };
  await receive(Buffer.alloc(32, 1));
  await assert.rejects(receive(none), /only an activated cluster/);
});
