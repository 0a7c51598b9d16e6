/** The limits and encodings of pending requests, on an HSM in this process. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { type Field, Reader } from '../../../src/base/wire/codec.ts';
import { requestIdOf } from '../../../src/keys/hsm/client/quorum.ts';
import { kinds } from '../../../src/keys/hsm/files/objects.ts';
import { readSuperblock } from '../../../src/keys/hsm/files/superblock.ts';
import { type guards, withGuard } from '../../../src/keys/hsm/operations/guards.ts';
import { quorumOperations } from '../../../src/keys/hsm/operations/quorum.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import {
  MAX_REQUESTS_OF_USER,
  pendingRequest,
  REQUEST_LIFETIME_MS,
} from '../../../src/keys/hsm/protocol/quorum.ts';
import { quorumStatus } from '../../../src/keys/hsm/protocol/values.ts';
import { type ActiveHsm, activeHsm } from '../../support/hsm-calls.ts';
import { credentialsOf, requestOf } from '../../support/hsm-quorum.ts';
import { hex, readVectors } from '../../support/vectors.ts';

async function withQuorum() {
  const active = await activeHsm();
  const { hsm, quorum, session } = active;
  hsm.vault.put('quorum', 'quorum', { size: 2, since: 1 });
  const admin = { ...session, version: active.users.get('admin').version };
  const alice = { ...session, user: 'alice', role: 'crypto-user' } as const;
  const attempt = (user: string) =>
    quorum.guard(
      alice,
      () => ({ action: { type: 'deleteUser', user, role: 'crypto-user' } }),
      () => undefined,
    );
  return { ...active, admin, attempt };
}

test('a request and its approvals expire after a day', async (t) => {
  const { quorum, admin, attempt } = await withQuorum();
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  const id = await requestOf(attempt('bob'));
  t.mock.timers.tick(REQUEST_LIFETIME_MS - 1);
  assert.deepEqual(quorum.approve(admin, id).approvers, ['admin']);
  t.mock.timers.tick(1);
  assert.throws(() => quorum.approve(admin, id), { code: 'not-found' });
  assert.notEqual(await requestOf(attempt('bob')), id);
});

test('a flood of requests is bounded, and does not evict one that has an approval', async () => {
  const { quorum, admin, attempt } = await withQuorum();
  const id = await requestOf(attempt('bob'));
  quorum.approve(admin, id);
  for (let i = 0; i < 2 * MAX_REQUESTS_OF_USER; i += 1) await requestOf(attempt(`user${i}`));
  assert.equal(quorum.list(admin, '', 100).length, MAX_REQUESTS_OF_USER);
  assert.equal(await requestOf(attempt('bob')), id);
});

test('a change of the administrators that began before the quorum is not made after it', async () => {
  const changes: Record<string, (active: ActiveHsm) => Promise<unknown>> = {
    creation: ({ call }) => call('createUser', { ...credentialsOf('puppet'), role: 0 }),
    deletion: ({ call }) => call('deleteUser', { user: 'other' }),
    'password reset': ({ call }) => call('changePassword', credentialsOf('other', 'reset')),
  };
  for (const [name, change] of Object.entries(changes)) {
    const active = await activeHsm();
    await active.call('createUser', { ...credentialsOf('other'), role: 0 });
    const begun = change(active);
    active.hsm.vault.put('quorum', 'quorum', { size: 2, since: 1 });
    await assert.rejects(begun, { code: 'busy' }, name);
  }
});

test('a change that another member undoes at the same time is not reported as done', async (t) => {
  const { hsm, call } = await activeHsm();
  const { vault, parts } = hsm;
  await call('createUser', { ...credentialsOf('mallory'), role: 0 });
  await call('replaceUnlockCode', {});
  const { cluster } = hsm;
  const mallory = vault.get('user', 'mallory') ?? assert.fail();
  // The other member's changes arrive before its acknowledgement, and win.
  t.mock.method(parts.peers, 'broadcast', async () => {
    vault.put('cluster', 'cluster', cluster);
    vault.put('user', 'mallory', mallory);
    return new Set<string>();
  });
  const changes = [
    () => call('confirmUnlockCode', { unlockKey: cluster.unlockKey }),
    () => call('replaceUnlockCode', {}),
    () => call('setMode', { mode: 1 - cluster.mode }),
    () => call('changePassword', credentialsOf('mallory', 'reset')),
    () => call('deleteUser', { user: 'mallory' }),
  ];
  for (const change of changes) await assert.rejects(change(), { code: 'busy' });
});

test('both slots of the superblock have a copy of the quorum', async () => {
  const { local } = await withQuorum();
  for (const slot of ['slot-a', 'slot-b'] as const)
    assert.equal(readSuperblock(readFileSync(local.path(slot)))?.quorum?.size, 2);
});

test('the vectors of quorums decode', () => {
  type Vector = { readonly value: unknown; readonly hex: string };
  const { object, status, requests } = readVectors<{ object: Vector; status: Vector; requests: Vector[] }>(
    'hsm-quorum',
  );
  const check = (field: Field<unknown>, vector: Vector): void => {
    const reader = new Reader(hex(vector.hex));
    assert.deepEqual([field.read(reader), reader.isAtEnd], [vector.value, true]);
  };
  check(kinds.quorum.value, object);
  check(quorumStatus, status);
  assert.equal(requests.length, 3);
  for (const each of requests) check(pendingRequest, each);
});

test('a call that could never succeed is refused at once, and needs no approval', async () => {
  const { machine, quorum, admin } = await withQuorum();
  const call = async (name: keyof typeof guards, request: object, session = admin) =>
    withGuard(
      name,
      () => machine.active,
      () => 'done',
    )(request, session);
  for (const [name, request, message] of [
    ['createUser', { ...credentialsOf('admin'), role: 0 }, /already exists/],
    ['createUser', { user: 'bob', password: 'a', role: 0 }, /characters/],
    ['changePassword', { user: 'bob', password: 'a' }, /characters/],
    ['approveMember', { hsmId: 'a'.repeat(65), identity: Buffer.of() }, /not the id of an HSM/],
    ['setQuorum', { size: 0 }, /a quorum has 2 to/],
  ] as const)
    await assert.rejects(call(name, request), message);
  assert.equal(await call('setQuorum', { size: 2 }), 'done');
  assert.equal(await call('discardPassword', {}, { ...admin, role: 'crypto-user' }), 'done');
  assert.deepEqual(quorum.list(admin, '', 100), []);
});

test('a further request is refused if all pending ones have approvals', async () => {
  const { quorum, admin, attempt } = await withQuorum();
  for (let i = 0; i < MAX_REQUESTS_OF_USER; i += 1)
    quorum.approve(admin, await requestOf(attempt(`user${i}`)));
  await assert.rejects(attempt('bob'), { code: 'full' });
});

test('a member that missed a change of the quorum is named', async (t) => {
  const active = await withQuorum();
  const { hsm } = active;
  const setQuorum = async (size: number) => quorumOperations(active).setQuorum({ size }, active.session);
  const size = () => hsm.vault.get('quorum', 'quorum')?.size;
  const commit = hsm.commit.bind(hsm);
  t.mock.method(hsm, 'commit', (...args: Parameters<typeof commit>) =>
    commit(...args).then(() => ['hsm-away']),
  );
  await assert.rejects(setQuorum(1), { code: 'refused', message: /hsm-away may keep the former one/ });
  assert.equal(size(), 1);
  assert.deepEqual(await setQuorum(1), {}, 'the same size needs no other member');
});

test('a client finds no request in other errors', () => {
  assert.equal(requestIdOf(new HsmError('refused', 'request 0123456789ab has expired')), undefined);
});
