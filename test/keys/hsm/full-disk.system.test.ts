import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { statSync } from 'node:fs';
import { after, test } from 'node:test';
import { readReceipt } from '../../../src/keys/hsm/protocol/receipts.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';

await requirePrograms('prlimit');

const clusters = [new TestCluster(), new TestCluster(), new TestCluster()] as const;
after(() => Promise.all(clusters.map((cluster) => cluster.remove())));

type Bytes = number | 'unlimited';
const limitFiles = (pid: number | undefined, bytes: Bytes) =>
  execFileSync('prlimit', ['--pid', String(pid), `--fsize=${bytes}:unlimited`]);

test('on a full disk keys can be used but not created, and no change is left half done', async () => {
  const [cluster] = clusters;
  const hsm = await cluster.active({ mode: 'automatic' });
  const alice = await cluster.login(hsm);
  const made = { label: 'k', usage: 0, extractable: false };
  const { key } = await alice.call('generateKey', made);
  const limit = (bytes: Bytes) => limitFiles(hsm.pid, bytes);
  const sizes = (['log', 'audit', 'slot-a'] as const).map((name) => statSync(hsm.path(name)).size);
  const [log = 0, audit = 0, slot = 0] = sizes;
  for (const bytes of [log + 1, audit + 1, slot - 1]) {
    limit(bytes);
    assert.equal(await refusal(alice.call('generateKey', made)), 'full', String(bytes));
    await alice.call('encrypt', { handle: key.handle, plaintext: Buffer.from('x'), aad: Buffer.alloc(0) });
  }
  limit('unlimited');
  await alice.call('generateKey', made);
  await hsm.stop();
  await hsm.start();
  const { state, keys } = await hsm.describe();
  assert.deepEqual([state, keys], ['active', 2]);
});

test('a key whose record cannot be overwritten on a full disk is still deleted on both members', async () => {
  const [, cluster] = clusters;
  const one = await cluster.active();
  const other = await cluster.join(one, 'hsm-second23456');
  const alice = await cluster.login(one);
  const there = await cluster.login(other);
  const made = { label: 'k', usage: 0, extractable: false };
  const { key } = await alice.call('generateKey', made);
  const { key: shared } = await alice.call('generateKey', made);
  const users = ['bob', 'carol'];
  const admin = await cluster.login(one, ADMIN);
  for (const user of users) await admin.call('createUser', { user, password: `${user}-password`, role: 1 });
  for (const user of users) await alice.call('shareKey', { handle: shared.handle, user });
  const log = () => statSync(one.path('log')).size;
  const limit = (bytes: Bytes) => limitFiles(one.pid, bytes);
  // The space of a removal, here of the longest share.
  const before = log();
  await alice.call('unshareKey', { handle: shared.handle, user: 'carol' });
  const removal = log() - before;
  await alice.call('shareKey', { handle: shared.handle, user: 'carol' });

  limit(log() + removal);
  const { receipt } = await alice.call('deleteKey', { handle: key.handle });
  const stated = readReceipt(receipt, new X509Certificate(cluster.ca.certificate));
  assert.ok(stated.type === 'deletion');
  assert.deepEqual([stated.erased, stated.notReached], [[other.plan.hsmId], [one.plan.hsmId]]);
  assert.equal(await refusal(there.call('describeKey', { handle: key.handle })), 'not-found');

  // The first of three changes is stored, and the second is not.
  limit(log() + removal);
  assert.equal(await refusal(alice.call('deleteKey', { handle: shared.handle })), 'full');
  limit('unlimited');
  const told = async (by: typeof alice) =>
    (await by.call('describeKey', { handle: shared.handle })).key.sharedWith;
  assert.deepEqual(await told(alice), ['carol']);
  await waitFor('the other member is told', async () => (await told(there)).length === 1);
  await alice.call('deleteKey', { handle: shared.handle });
  assert.equal(await refusal(there.call('describeKey', { handle: shared.handle })), 'not-found');
  await one.stop();
  await one.start();
  await cluster.unlock(one);
  assert.equal((await one.describe()).keys, 0);
});

test('an HSM on a full disk reports it, and starts automatically once there is space', async () => {
  const [, , cluster] = clusters;
  const hsm = await cluster.active({ mode: 'automatic' });
  await hsm.stop();
  // The limit applies to processes that are started from here on.
  limitFiles(process.pid, statSync(hsm.path('log')).size + 1);
  await hsm.start().finally(() => limitFiles(process.pid, 'unlimited'));
  const { state, reason } = await hsm.describe();
  assert.equal(state, 'halted');
  assert.match(reason, /^the disk of the HSMs is full\. .* automatically .*\.$/);
  limitFiles(hsm.pid, 'unlimited');
  await cluster.reaches(hsm, 'active');
  const { lines } = await hsm.asked.call('readAudit', { first: 1, limit: 500 });
  assert.equal(lines.filter((line) => line.includes('"START"')).length, 2);
});
