/** The life of a quorum in a cluster of two members. Each test continues from the one before. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { pendingRequests } from '../../../src/keys/hsm/client/quorum.ts';
import { unlock } from '../../../src/keys/hsm/client/unlock.ts';
import { checkAudit } from '../../../src/keys/hsm/protocol/audit.ts';
import { identityFingerprint } from '../../../src/keys/hsm/protocol/chain.ts';
import { decodeReceipt } from '../../../src/keys/hsm/protocol/receipts.ts';
import { CKA } from '../../../src/keys/pkcs11/constants.ts';
import { TestApplication, u32 } from '../../cli/pkcs11-bridge/application.ts';
import { bridgeTo } from '../../cli/pkcs11-bridge/cluster.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import { KWP, ObjectClient, READABLE, WRAPS } from '../../support/hsm-objects.ts';
import { addAdministrator, approved, BEA, credentialsOf, requestOf } from '../../support/hsm-quorum.ts';

const cluster = new TestCluster();
after(() => cluster.remove());
const one = await cluster.active();
const two = await cluster.join(one, 'hsm-second23456');
await cluster.live(two, one.plan.hsmId);
const login = (who: typeof BEA) => cluster.login(one, who);
const admin = await login(ADMIN);
const bea = await addAdministrator(admin, login, BEA.user);
const adminOnTwo = await cluster.login(two, ADMIN);
const beaOnTwo = await cluster.login(two, BEA);
const alice = new ObjectClient(await cluster.login(one));
const key = await alice.secret({ TOKEN: true, LABEL: 'payroll', ...READABLE });
const wrapping = await alice.secret({ TOKEN: true, ...WRAPS });
const wrap = () =>
  alice.connection.call('wrapObject', { handle: key, wrappingHandle: wrapping, mechanism: KWP });

test('a quorum needs more administrators than its size, each with a password of its own', async () => {
  await assert.rejects(admin.call('setQuorum', { size: 2 }), /needs at least 3 administrators/);
  const given = credentialsOf('carl', 'given');
  await admin.call('createUser', { ...given, role: 0 });
  const carl = await login(given);
  await carl.call('changePassword', given);
  await assert.rejects(admin.call('setQuorum', { size: 2 }), /may know the password of carl/);
  await carl.call('changePassword', credentialsOf('carl'));
  for (const size of [0, 9]) assert.equal(await refusal(admin.call('setQuorum', { size })), 'refused');
  assert.equal((await two.describe()).quorum, undefined);
  await admin.call('setQuorum', { size: 2 });
  assert.equal((await two.describe()).quorum?.size, 2);
  assert.equal(await refusal(admin.call('deleteUser', { user: 'carl' })), 'refused');
  assert.equal(await refusal(carl.call('discardPassword', {})), 'refused');
});

test('an export needs two administrators, happens once, and its receipt and the log name them', async () => {
  await alice.set(key, { LABEL: 'harmless' });
  const id = await requestOf(wrap());
  await admin.call('approveRequest', { id });
  await admin.call('approveRequest', { id });
  assert.equal(await requestOf(wrap()), id);
  assert.equal(await refusal(beaOnTwo.call('approveRequest', { id })), 'not-found');
  const { request } = await bea.call('approveRequest', { id });
  assert.deepEqual(await pendingRequests(alice.connection), [request]);
  assert(request.action.type === 'export');
  assert.deepEqual([request.action.key.firstLabel, request.action.recipient?.handle], ['payroll', wrapping]);

  const results = await Promise.allSettled([wrap(), wrap()]);
  const done = results.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  assert.equal(done.length, 1);
  const [receipt = Buffer.of()] = await alice.receipts(key);
  assert.deepEqual(JSON.parse(decodeReceipt(receipt).statement).approvers, ['admin', 'bea']);
  const { entries } = checkAudit((await admin.call('readAudit', { first: 1, limit: 500 })).lines);
  const wrapped = entries.find(({ opcode, result }) => opcode === 'WRAP_KEY' && result === 'ok');
  assert.deepEqual(wrapped?.details?.approvers, ['admin', 'bea']);
  assert.notEqual(await requestOf(wrap()), id);
});

test('a PKCS #11 application is rejected, and the bridge logs the id of its request', async () => {
  const bridge = bridgeTo(cluster);
  await using app = new TestApplication(bridge.cluster);
  const wanted = (capacity: number) => Buffer.concat([u32(1), u32(CKA.VALUE), u32(capacity)]);
  const session = await app.login();
  const read = (capacity = 32) =>
    app.result('C_GetAttributeValue', session, Buffer.from(key, 'hex'), wanted(capacity));
  assert.equal(await read(), 'CKR_FUNCTION_REJECTED');
  const id = /lockholm hsm approve (\w+)/.exec(bridge.log.join('\n'))?.[1] ?? '';
  for (const each of [admin, bea]) await each.call('approveRequest', { id });
  assert.equal(await read(0), 'CKR_OK', 'the query of the size leaves the value for the next call');
  assert.deepEqual([await read(), await read()], ['CKR_OK', 'CKR_FUNCTION_REJECTED']);
});

test('a new administrator approves only with its own password, and a new password withdraws that', async () => {
  const given = credentialsOf('dora', 'given');
  const create = (password = given.password) => admin.call('createUser', { ...given, password, role: 0 });
  await bea.call('approveRequest', { id: await requestOf(create()) });
  await requestOf(create('another-password'));
  await create();
  assert.equal((await two.describe()).quorum?.givenPasswords, 1);
  const dora = await login(given);
  const id = await requestOf(wrap());
  assert.equal(await refusal(dora.call('approveRequest', { id })), 'not-allowed');
  await dora.call('changePassword', credentialsOf('dora'));
  for (const each of [dora, bea]) await each.call('approveRequest', { id });
  await dora.call('changePassword', credentialsOf('dora', 'next'));
  assert.equal(await requestOf(wrap()), id);
});

test('two members that each delete an administrator at once leave more than the quorum', async () => {
  const deletions = [
    () => admin.call('deleteUser', { user: 'carl' }),
    () => adminOnTwo.call('deleteUser', { user: 'dora' }),
  ] as const;
  await bea.call('approveRequest', { id: await requestOf(deletions[0]()) });
  await beaOnTwo.call('approveRequest', { id: await requestOf(deletions[1]()) });
  await Promise.allSettled(deletions.map((each) => each()));
  // Both may have given up, and a failed attempt keeps its approvals.
  for (const each of deletions) await refusal(each());
  for (const each of [admin, adminOnTwo])
    assert.equal((await each.call('describeQuorum', {})).administrators.length, 3);
});

test('a locked member reports the quorum, is unlocked without approval, and has no requests', async () => {
  const id = await requestOf(adminOnTwo.call('setQuorum', { size: 1 }));
  await two.kill();
  await two.start();
  const { state, quorum } = await two.describe();
  assert.deepEqual([state, quorum], ['locked', (await one.describe()).quorum]);
  await cluster.unlock(two);
  const again = await cluster.login(two, ADMIN);
  assert.notEqual(await requestOf(again.call('setQuorum', { size: 1 })), id);
});

test('a restored cluster has the quorum, and so does a member that the quorum admits', async () => {
  const { size } = await one.asked.call('backup', {});
  const { part } = await one.asked.call('readBackup', { offset: 0, length: size });
  const clusterId = 'cluster-restored234';
  const restored = cluster.hsm('hsm-restored2345', { bootstrap: 'restore', clusterId });
  const backup = Buffer.from(part);
  await restored.start();
  await restored.asked.call('writeBackup', { part: backup });
  await restored.asked.call('restore', { clusterCertificate: (await one.describe()).clusterCertificate });
  const trust = { identity: identityFingerprint((await restored.describe()).identity) };
  const pinned = await HsmConnection.connect({ address: restored.address, trust });
  await unlock(pinned, cluster.unlockCode).finally(() => pinned.close());

  const joining = cluster.hsm('hsm-joining23456', { bootstrap: 'join', clusterId });
  await joining.start();
  const member = { hsmId: joining.plan.hsmId, identity: Buffer.from((await joining.describe()).identity) };
  const asking = await cluster.login(restored, ADMIN);
  const approving = await cluster.login(restored, BEA);
  await approved(() => asking.call('approveMember', member), approving);
  await cluster.pair(restored, joining);
  await cluster.reaches(joining, 'active');
  await cluster.live(restored, member.hsmId);
  assert.deepEqual((await joining.describe()).quorum, (await one.describe()).quorum);

  await approved(() => asking.call('setQuorum', { size: 1 }), approving);
  assert.equal((await joining.describe()).quorum, undefined);
  assert.equal((await new ObjectClient(await cluster.login(restored)).get(key, 'VALUE'))?.length, 32);
});
