/** The parts of the operator's suspension that need a controlled clock, a damaged row or a failing host. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type ResumeFacts, resumeAccount } from '../../src/backup/operations/resume-account.ts';
import { backupProblems } from '../../src/backup/problems.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { FIRST_ACCOUNT as account } from '../../src/base/ids.ts';
import { showResumed } from '../../src/cli/commands/account/resume.ts';
import { showSuspended } from '../../src/cli/commands/account/suspend.ts';
import { awaitSuspendedHsms, clusterTable } from '../../src/cloudhsm/index.ts';
import { Attachments } from '../../src/ebs/lifecycle/attachments.ts';
import { volumeJobs } from '../../src/ebs/lifecycle/jobs.ts';
import { volumeTable } from '../../src/ebs/model/rows.ts';
import { reset } from '../../src/operator/dev/reset.ts';
import { accountTable } from '../../src/platform/auth/accounts.ts';
import { RESTORE_ROW, restoreTable } from '../../src/platform/auth/suspension/restore-record.ts';
import { Suspension } from '../../src/platform/auth/suspension/suspension.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { hasOverdueJob, jobTable, schedule } from '../../src/platform/jobs/job-record.ts';
import { JobRunner } from '../../src/platform/jobs/job-runner.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { newCall } from '../support/calls.ts';
import { damageRow, overwriteRow } from '../support/rows.ts';

const OTHER = '111122223333';

async function withSuspendedAccount(t: TestContext, more: object = {}) {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const rows = await openRows(store, new HmacAuthenticator());
  await overwriteRow(rows, accountTable.name, account, { id: account, suspendedSince: 1, ...more });
  const clock = { time: 100 * DAY_MS, now: () => clock.time };
  const suspension = new Suspension(rows, clock);
  await suspension.load();
  const backup = { isSuspendedByOperator: (id: string) => !suspension.allows(id, 'connections') };
  async function resume() {
    const call = newCall({ time: clock.time, commit: (change) => rows.commit(change) });
    return (await resumeAccount({ rows, suspension, clock }).run(
      { AccountId: account },
      call,
      null,
    )) as ResumeFacts;
  }
  return { store, rows, suspension, backup, clock, resume };
}

test('deletions wait for seven days after the resumption, and those of other accounts never wait', async (t) => {
  const { rows, suspension, clock, resume } = await withSuspendedAccount(t);
  const ran: string[] = [];
  const run = async ({ id }: { id: string }) => void ran.push(id);
  const areDeletionsHeld = (id: string) => !suspension.allows(id, 'deletions');
  const runner = new JobRunner({
    rows,
    clock,
    guard: { check: async () => undefined } as never,
    log: () => undefined,
    owner: 'test',
    handlers: {
      destroy: { destructive: true, run },
      rotate: { destructive: false, run },
      notice: { destructive: 'needs-trust', isOperatorWork: true, run },
    },
    awaitsRecovery: (id) => !suspension.allows(id, 'operatorJobs'),
    isSuspended: (id) => !suspension.allows(id, 'jobs'),
    areDeletionsHeld,
  });
  async function runJobs() {
    // The first poll may join one that began before the last change.
    await runner.poll();
    await runner.poll();
    await runner.idle();
    return ran.splice(0).sort();
  }
  for (const [id, kind, owner] of [
    ['deletion', 'destroy', account],
    ['rotation', 'rotate', account],
    ['other', 'destroy', OTHER],
    ['order', 'notice', account],
  ] as const)
    await rows.commit(schedule({ id, kind, due: DAY_MS, payload: { account: owner } }));
  const isErasurePending = () => hasOverdueJob(rows, 'destroy', clock.now(), areDeletionsHeld);
  assert.equal(await isErasurePending(), true);
  assert.deepEqual(await runJobs(), ['order', 'other']);
  assert.equal(await isErasurePending(), false);
  assert.match((await resume()).Overdue.join(), /destroy deletion/);
  clock.time += 7 * DAY_MS - 1;
  assert.deepEqual(await runJobs(), ['rotation']);
  clock.time += 1;
  assert.deepEqual(await runJobs(), ['deletion']);
  await runner.stop();
});

test('after a rollback, each suspension ends separately, and the grace period follows the last', async (t) => {
  const { rows, suspension, clock, resume } = await withSuspendedAccount(t, { suspendedBy: 'restore' });
  await overwriteRow(rows, restoreTable.name, RESTORE_ROW, {
    id: 'restore',
    time: 2,
    promoted: 'rolled-back',
  });
  assert.equal(
    suspension.serverAllows('logExpiry'),
    true,
    'audit log retention does not wait for this account',
  );
  assert.equal((await resume()).StillSuspended, true);
  assert.equal(suspension.stateOf(account), 'restored');
  clock.time += 30 * DAY_MS;
  await resume();
  clock.time += 6 * DAY_MS;
  assert.equal(suspension.stateOf(account), 'grace');
});

test('a restore that has every account suspended is a critical problem, which fails no health check', async (t) => {
  const restored = { suspendedSince: undefined, suspendedBy: 'restore' };
  const { rows, suspension, resume } = await withSuspendedAccount(t, restored);
  await overwriteRow(rows, accountTable.name, OTHER, { id: OTHER, suspendedBy: 'restore' });
  async function observe(promoted: string) {
    await overwriteRow(rows, restoreTable.name, RESTORE_ROW, { id: 'restore', time: 2, promoted });
    await suspension.load();
    const levels = Object.entries(backupProblems.kinds)
      .filter(
        ([kind, { detect }]) => kind.endsWith('Suspended') && detect({ suspension } as never, undefined),
      )
      .map(([, { level }]) => level);
    return [suspension.serverState, ...levels];
  }
  assert.deepEqual(await observe('no'), ['unpromoted', 'critical']);
  assert.deepEqual(await observe('rolled-back'), ['suspended', 'critical']);
  await resume();
  assert.deepEqual(await observe('rolled-back'), ['resuming', 'warning']);
  await overwriteRow(rows, accountTable.name, OTHER, {
    id: OTHER,
    suspendedBy: 'restore',
    suspendedSince: 1,
  });
  assert.deepEqual(await observe('rolled-back'), ['serving']);
});

test('each state of an account admits the calls that its table lists', async (t) => {
  for (const [state, row, refusal] of [
    ['active', { suspendedSince: undefined }, undefined],
    ['grace', { suspendedSince: undefined, deletionsHeldUntil: 101 * DAY_MS }, undefined],
    ['restored', { suspendedSince: undefined, suspendedBy: 'restore' }, /restored from a backup/],
    ['suspended', {}, /by the server's operator/],
    ['suspended-restored', { suspendedBy: 'restore' }, /by the server's operator/],
    ['damaged', { suspendedSince: undefined }, { name: 'RowError' }],
    ['suspended-damaged', {}, { name: 'RowError' }],
  ] as const) {
    const { store, rows, suspension } = await withSuspendedAccount(t, row);
    if (state.endsWith('damaged')) await damageRow({ store, rows }, accountTable.name, account);
    await suspension.load();
    assert.equal(suspension.stateOf(account), state);
    const checked = suspension.check(newCall({}));
    if (refusal === undefined) assert.equal(checked, undefined, state);
    else await assert.rejects(async () => checked, refusal, state);
  }
});

test('a restore holds deletions and the expiry of the audit log, unless it lost nothing', async (t) => {
  for (const [promoted, suspendedBy, isHeld] of [
    ['rolled-back', 'restore', true],
    ['up-to-date', 'an earlier rollback', true],
    ['up-to-date', 'restore', false],
  ] as const) {
    const restored = { suspendedSince: undefined, suspendedBy };
    const { rows, suspension, clock, resume } = await withSuspendedAccount(t, restored);
    await overwriteRow(rows, restoreTable.name, RESTORE_ROW, { id: 'restore', time: 2, promoted });
    const end = clock.time + 7 * DAY_MS;
    assert.equal((await resume()).DeletionsHeldUntil, isHeld ? new Date(end).toISOString() : undefined);
    const heldAt = (time: number) => {
      clock.time = time;
      return [!suspension.allows(account, 'deletions'), !suspension.serverAllows('logExpiry')];
    };
    assert.deepEqual([...heldAt(end - 1), ...heldAt(end)], [isHeld, isHeld, false, false], promoted);
  }
});

test('resuming an account that the restore could not mark keeps the ledger exact', async (t) => {
  const { store, rows, resume } = await withSuspendedAccount(t, { suspendedSince: undefined });
  await overwriteRow(rows, restoreTable.name, RESTORE_ROW, {
    id: 'restore',
    time: 2,
    promoted: 'up-to-date',
    unmarkedAccounts: { [account]: 'restore' },
  });
  const commit = t.mock.method(store, 'commit');
  // The restore has lost nothing, so the account's row keeps its content and its size.
  assert.equal((await resume()).DeletionsHeldUntil, undefined);
  const entries = commit.mock.calls.flatMap(({ arguments: [change] }) => change.entries ?? []);
  assert.deepEqual([commit.mock.callCount(), entries.filter(({ rowBytes }) => rowBytes !== 0)], [1, []]);
});

test("damage to the account's row does not end the suspension, even after a restart", async (t) => {
  const { store, rows, suspension } = await withSuspendedAccount(t);
  await damageRow({ store, rows }, accountTable.name, account);
  for (const each of [suspension, new Suspension(rows, Date)]) {
    await each.load();
    assert.equal(each.stateOf(account), 'suspended-damaged');
  }
});

test("HSMs on the tenant's machine, and HSMs and volumes whose hosts do not confirm, are named", async (t) => {
  const { rows, backup } = await withSuspendedAccount(t);
  const hsms = [{ id: 'own', machine: 'machine_own' }, { id: 'silent' }, { id: 'stopped' }];
  await overwriteRow(rows, clusterTable.name, `${account}/us-east-1/cluster`, { account, hsms });
  const host = { status: (id: string) => (id === 'silent' ? undefined : { isSuspended: true }) };
  assert.deepEqual(await awaitSuspendedHsms({ rows, host } as never, account, 0), {
    onTenantMachines: ['own'],
    unconfirmed: ['silent'],
  });

  await overwriteRow(rows, volumeTable.name, `${account}/us-east-1/vol-1`, { account, attachment: {} });
  const volumeHost = { call: () => Promise.reject(new Error('unreachable')) };
  const attachments = new Attachments({ rows, backup, volumeHost } as never);
  assert.deepEqual(await attachments.disconnectAccount(account, 0), ['vol-1']);
});

test("another account's copy under the suspended account's key waits", async (t) => {
  const { rows, clock, backup } = await withSuspendedAccount(t);
  const payload = { account: OTHER, region: 'us-east-1', id: 'vol-1' };
  const sourceKey = { keyArn: `arn:aws:kms:us-east-1:${account}:key/${crypto.randomUUID()}` };
  await overwriteRow(rows, volumeTable.name, `${OTHER}/us-east-1/vol-1`, { ...payload, copy: { sourceKey } });
  await volumeJobs({ rows, clock, backup } as never)['copy-image']?.run({ payload } as never, {} as never);
  assert.equal(await rows.count(jobTable, 'copy-image/'), 1);
});

test('the reset of a --dev server ends the suspension of an account that it deletes', async (t) => {
  const { rows, suspension } = await withSuspendedAccount(t);
  await overwriteRow(rows, accountTable.name, OTHER, { id: OTHER, suspendedSince: 1 });
  await suspension.load();
  await reset({ rows, suspension, running: [], initialise: async () => undefined }).run(
    {},
    newCall({}),
    null,
  );
  assert.deepEqual(suspension.accountsIn('suspended'), [account]);
});

test('the commands exit with code 3 if something is not stopped, or the account is still suspended', (t) => {
  function exitCodeOf(show: () => void) {
    const write = t.mock.method(process.stdout, 'write', () => true);
    show();
    write.mock.restore();
    const { exitCode = 0 } = process;
    process.exitCode = undefined;
    return exitCode;
  }
  const suspended = { AccountId: account, SuspendedSince: '', TenantHsms: [], Unconfirmed: [] };
  const resumed = { AccountId: account, SuspendedEarlier: false, StillSuspended: true, Overdue: [] };
  for (const json of [false, true]) {
    const codes = [
      () => showSuspended(suspended, 'data', json),
      () => showSuspended({ ...suspended, TenantHsms: ['hsm-1'] }, 'data', json),
      () => showSuspended({ ...suspended, Unconfirmed: ['vol-1'] }, 'data', json),
      () => showResumed(resumed, 'data', json),
    ].map(exitCodeOf);
    assert.deepEqual(codes, [0, 3, 3, 3]);
  }
});
