/**
 * The transitions of an HSM: which state allows them, what a fault leaves, and what the host has stored
 * afterwards.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { truncateSync } from 'node:fs';
import { test } from 'node:test';
import { joinCluster, restoreFromBackup } from '../../../src/keys/hsm/bootstrap.ts';
import { newKey } from '../../../src/keys/hsm/certificates.ts';
import { Vault } from '../../../src/keys/hsm/files/vault.ts';
import { diskFull } from '../../../src/keys/hsm/protocol/errors.ts';
import { formatCode, parseCode } from '../../../src/keys/hsm/unlock/code.ts';
import { openFromHost, openWithUnlockKey, unlockKeyOf } from '../../../src/keys/hsm/unlock/wraps.ts';
import {
  activeHsm,
  addAbsentMember,
  FAST_PASSWORD,
  failStoreAt,
  newHsm,
  OTHER_HSM,
} from '../../support/hsm-calls.ts';
import { LocalHsm, type LocalPlan } from '../../support/hsm-interruptions.ts';

/** Unless `plan` has a rollback mark, the host begins without one. */
function restart(local: LocalHsm, plan: Partial<LocalPlan> = {}): Promise<LocalHsm> {
  local.machine.stop();
  return newHsm({ ...local.plan, ...plan }).start();
}

function assertMarked({ mark: { records, tag }, machine }: LocalHsm): void {
  assert.ok(records > 0);
  assert.deepEqual({ records, tag }, machine.describe().mark);
}

test('the host has the rollback mark when a start, initialization, activation or unlock returns', async () => {
  const local = await newHsm().start();
  assertMarked(local);
  await local.initialize();
  assertMarked(local);
  const code = await local.machine.activate('admin', FAST_PASSWORD);
  assertMarked(local);
  const next = await restart(local);
  await next.unlock(code);
  assertMarked(next);
});

test('the host has the rollback mark when a restore returns', async () => {
  const { machine } = await activeHsm({ mode: 'automatic' });
  const restored = await newHsm({ bootstrap: 'restore' }).start();
  const { size } = await machine.backup();
  restored.machine.writeBackup(machine.backups.read({ offset: 0, length: size }).part);
  await restored.machine.restore(machine.describe());
  assertMarked(restored);
});

test('an active HSM cannot be started, initialized or overwritten by a backup', async () => {
  const { local, machine } = await activeHsm();
  const isActive = { code: 'state', message: 'the HSM is active' };
  await assert.rejects(local.start(), /started already/);
  await assert.rejects(machine.initialize(machine.describe()), isActive);
  assert.throws(() => machine.writeBackup(Buffer.alloc(1)), isActive);
  await assert.rejects(machine.restore(machine.describe()), isActive);
});

test('an HSM has no keys before its start, and no backup before its activation', async () => {
  const unstarted = newHsm().machine;
  assert.throws(() => unstarted.unlocked, { code: 'state' });
  assert.throws(() => unstarted.zeroize('in a test'), { code: 'state' });
  unstarted.stop();
  const { machine } = await newHsm().start();
  await assert.rejects(machine.backup(), { message: 'the HSM is uninitialized' });
  await assert.rejects(machine.initialize({ certificate: 'a', trustAnchor: 'b' }), /cannot be read as PEM/);
});

test('a second stop writes nothing', async () => {
  const { machine } = await newHsm().start();
  machine.stop();
  const { audit } = machine.describe();
  machine.stop();
  assert.deepEqual(machine.describe().audit, audit);
});

test('an initialization, activation or unlock that fails on a full disk can be repeated', async (t) => {
  async function repeat<T>(step: 'rewrite' | 'requireSpace', act: () => Promise<T>): Promise<T> {
    const freeSpace = failStoreAt(t, step);
    await assert.rejects(act, diskFull());
    freeSpace();
    return act();
  }
  const local = await newHsm().start();
  await repeat('rewrite', () => local.initialize());
  const code = await repeat('requireSpace', () => local.machine.activate('admin', FAST_PASSWORD));
  const next = await restart(local);
  await repeat('requireSpace', () => next.unlock(code));
  assert.equal(next.machine.state, 'active');
});

test('an activation whose store cannot be written leaves no administrator, and can be repeated', async (t) => {
  const local = await newHsm().start();
  await local.initialize();
  const freeSpace = failStoreAt(t, 'rewrite');
  await assert.rejects(local.machine.activate('first', FAST_PASSWORD), diskFull());
  freeSpace();
  const code = await local.machine.activate('second', FAST_PASSWORD);
  const next = await restart(local, { mark: local.mark });
  await next.unlock(code);
  assert.equal(next.machine.describe().users, 1);
});

test('a start on a full disk is retried, unless the HSM was stopped', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const freeSpace = failStoreAt(t, 'requireSpace');
  const waiting = await newHsm().start();
  const stopped = await newHsm().start();
  assert.match(waiting.machine.reason, /starts automatically/);
  stopped.machine.stop();
  freeSpace();
  t.mock.timers.tick(1000);
  assert.deepEqual([waiting.machine.state, stopped.machine.state], ['uninitialized', 'halted']);
});

test('a start also waits for space if it has to finish a change of credentials', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const { local, hsm } = await activeHsm({ mode: 'automatic' });
  hsm.vault.put('cluster', 'cluster', { ...hsm.cluster, formerUnlockKey: hsm.cluster.unlockKey });
  const freeSpace = failStoreAt(t, 'rewrite');
  const { machine } = await restart(local);
  assert.match(machine.reason, /starts automatically/);
  freeSpace();
  t.mock.timers.tick(1000);
  assert.equal(machine.state, 'active');
});

test('an HSM that is erased while the first password is hashed logs no activation', async () => {
  const local = await newHsm().start();
  const { machine } = local;
  await local.initialize();
  const activation = machine.activate('admin', FAST_PASSWORD);
  machine.zeroize('in a test');
  const { audit } = machine.describe();
  await assert.rejects(activation, { message: 'the store is not open' });
  assert.deepEqual(machine.describe().audit, audit);
});

test('an HSM that is stopped while the host stores its mark stays stopped', async () => {
  const local = await newHsm().start();
  const initialization = local.initialize();
  local.machine.stop();
  await assert.rejects(initialization, { message: 'the HSM is halted' });
  assert.equal(local.machine.state, 'halted');
});

test('the unlock code does not open a store that is older than its mark', async () => {
  const { local, code } = await activeHsm();
  const next = await restart(local, { mark: { ...local.mark, records: local.mark.records + 100 } });
  await assert.rejects(next.unlock(code), { code: 'state' });
  assert.equal(next.machine.state, 'halted');
});

test('altered files are noticed before the next use of a key', async (t) => {
  const { local, machine } = await activeHsm();
  truncateSync(local.path('log'), 1);
  // A check is skipped within a millisecond of the last one.
  t.mock.method(performance, 'now', () => Number.MAX_SAFE_INTEGER);
  assert.throws(() => machine.unlocked, { code: 'tampered' });
  assert.equal(machine.state, 'halted');
});

test('no store is created from an empty backup, or from a cluster that approved another identity', async () => {
  const active = await activeHsm();
  await addAbsentMember(active);
  const { hsm, machine } = active;
  const ids = { ...machine.place, hsmId: OTHER_HSM };
  const empty = () => new Vault(OTHER_HSM, hsm.vault.store);
  assert.throws(
    () => restoreFromBackup(empty(), ids, [], LocalHsm.hostSecret, () => hsm),
    /does not contain a cluster/,
  );
  for (const changes of [[], hsm.vault.changesMissingFrom(new Map())])
    assert.throws(
      () => joinCluster(empty(), ids, changes, Buffer.alloc(0), newKey(), LocalHsm.hostSecret),
      /has not approved this HSM/,
    );
});

test('a store that has lost its cluster object is reported as such', async () => {
  const { hsm, machine } = await activeHsm();
  hsm.vault.remove('cluster', 'cluster');
  await assert.rejects(machine.backup(), { code: 'internal', message: 'the store has no cluster' });
});

test('truncated wraps and mistyped unlock codes open nothing', () => {
  const data = Buffer.alloc(5);
  assert.equal(openWithUnlockKey({ kind: 0, data }, unlockKeyOf(randomBytes(16))), undefined);
  assert.equal(openFromHost(LocalHsm.hostSecret, data), undefined);
  const code = formatCode(Buffer.alloc(16));
  const withPadding = code.slice(0, -1) + (code.endsWith('0') ? '1' : 'H');
  for (const typed of [code.slice(1), `1${code.slice(1)}`, withPadding])
    assert.throws(() => parseCode(typed), { code: 'wrong-credential' }, typed);
});
