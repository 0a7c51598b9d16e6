/**
 * The operator's calls on backups, and the state of a restored server. The rows are real, and the writers are
 * not.
 */

import assert from 'node:assert/strict';
import { createHook } from 'node:async_hooks';
import { existsSync, writeFileSync } from 'node:fs';
import { symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { BackupError } from '../../src/backup/errors.ts';
import { backupSubsystem } from '../../src/backup/index.ts';
import { HAND_OVER_ROW, handOverTable } from '../../src/backup/nodes/records.ts';
import { backupProblems, type WatchedBackup } from '../../src/backup/problems.ts';
import { type BackupRecord, backupTable, withoutPointsBefore } from '../../src/backup/record.ts';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { Activation } from '../../src/backup/restore/activation.ts';
import { Succession } from '../../src/backup/restore/succession.ts';
import { HandOver } from '../../src/backup/stop/hand-over.ts';
import type { Call } from '../../src/base/aws/call.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { accessKeyTable } from '../../src/platform/auth/access-keys.ts';
import { accountTable } from '../../src/platform/auth/accounts.ts';
import { RESTORE_ROW, restoreTable } from '../../src/platform/auth/suspension/restore-record.ts';
import { Suspension } from '../../src/platform/auth/suspension/suspension.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { ACCOUNT, temporaryFolder } from '../platform/audit/sample.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { newCall } from '../support/calls.ts';
import { deleteRow, overwriteRow } from '../support/rows.ts';
import { memoryServer } from './in-memory.ts';

const { store, destroy } = await temporaryStore();
after(destroy);
const rows = await openRows(store, new HmacAuthenticator());

/** How a server differs from one that was never restored, and writes to an empty repository. */
interface Situation {
  readonly restore?: object;
  readonly backup?: object;
  readonly stage?: string;
  readonly continuous?: object;
  readonly parts?: object;
}

const RESTORE = { id: 'restore', time: 1, started: 100, newestPoint: 'newest', postdatedKeys: ['postdated'] };
const DRILL = { restore: { promoted: 'no' } };
const PROMOTED = { restore: { promoted: 'rolled-back' } };
const NO_REPOSITORY = { parts: { path: null, continuous: undefined } };
const failing = (error: Error) => () => Promise.reject(error);

async function serverIn({ restore, backup, stage = 'failed', continuous, parts: others }: Situation) {
  await overwriteRow(rows, restoreTable.name, RESTORE_ROW, { ...RESTORE, ...restore });
  if (!restore) await deleteRow(rows, restoreTable.name, RESTORE_ROW);
  await overwriteRow(rows, accountTable.name, ACCOUNT, {
    id: ACCOUNT,
    ...(restore && { suspendedBy: RESTORE.id }),
  });
  await overwriteRow(rows, backupTable.name, 'a', {
    id: 'a',
    path: '',
    created: 1,
    status: 'Complete',
    ...backup,
  });
  await overwriteRow(rows, handOverTable.name, HAND_OVER_ROW, { stage });
  const writer = { state: {}, peek: async () => undefined, save: async () => true, ...continuous };
  const parts = {
    rows,
    path: '/repo',
    settings: {},
    live: { current: { backupVolumeInterval: 300 } },
    clock: { now: () => DAY_MS },
    suspension: new Suspension(rows, Date),
    handOver: await HandOver.open(rows),
    continuous: writer,
    succession: new Succession(writer, { ...memoryServer().source, rows }),
    onDemandBounds: () => ({}),
    lastCopies: { list: async () => [], listLeftBehind: async () => [], describe: () => undefined },
    goLive: async () => undefined,
    ...others,
  } as unknown as WatchedBackup;
  await parts.suspension.load();
  const find = (name: string) =>
    backupSubsystem.operatorOperations(parts).find((each) => each.name === name) ?? assert.fail(name);
  return {
    parts,
    find,
    call: async (name: string, input = {}) =>
      find(name).run(input, newCall({ time: DAY_MS, commit: (change) => rows.commit(change) }), null),
  };
}

function refuses(name: string, input: object, cases: Record<string, readonly [Situation, RegExp]>): void {
  for (const [when, [situation, message]] of Object.entries(cases))
    test(`${name} is refused ${when}`, async () => {
      await assert.rejects((await serverIn(situation)).call(name, input), { code: /Exception$/, message });
    });
}

refuses(
  'CreateBackup',
  { Path: '/new' },
  {
    'for an unusable target': [
      { parts: { onDemand: { begin: failing(new BackupError('target', 'it is full')) } } },
      /it is full/,
    ],
    'during another backup': [{ parts: { onDemand: { begin: async () => undefined } } }, /is being written/],
  },
);
refuses('DescribeBackup', { BackupId: 'b' }, { 'for an unknown id': [{}, /There is no backup b/] });
refuses(
  'DeleteBackup',
  { BackupId: 'a' },
  {
    'while it is written': [{ backup: { status: 'Running' } }, /only a complete one/],
    'in a drill': [DRILL, /until it is promoted/],
    'for the repository in use': [
      { backup: { kind: 'repository', path: '/repo' } },
      /writes to this repository/,
    ],
    'in a bucket': [{ backup: { path: 's3://bucket/a' } }, /the store's own tools/],
    'if its place is unknown': [{}, /is not in a known place/],
  },
);
refuses(
  'PruneBackup',
  {},
  {
    'in a drill': [DRILL, /writes to no repository/],
    'without a repository': [NO_REPOSITORY, /writes to no repository/],
    'in an outage': [{ continuous: { prune: failing(new Error('outage')) } }, /not pruned: outage/],
  },
);
refuses(
  'BeginHandOver',
  { Seconds: 60 },
  {
    'in a drill': [DRILL, /writes to no repository/],
    'without a repository': [NO_REPOSITORY, /writes to no repository/],
    'during a cancellation': [{ stage: 'resuming' }, /still being cancelled/],
  },
);
for (const Seconds of [0, 86_401])
  refuses('BeginHandOver', { Seconds }, { [`for ${Seconds} seconds`]: [{}, /from 1 to 86400/] });
refuses(
  'CancelHandOver',
  {},
  {
    'on a server that serves': [{}, /is not handed over/],
    'without the repository': [{ ...NO_REPOSITORY, stage: 'done' }, /must learn of this/],
  },
);
refuses(
  'PromoteServer',
  { UpToDate: true },
  {
    'without a restore': [{}, /nothing to promote/],
    'as up to date after another promotion': [PROMOTED, /already, as rolled-back/],
    'as up to date after a rollback': [
      { restore: { promoted: 'no', newestPoint: null } },
      /restored to an earlier recovery point/,
    ],
    'as up to date without a repository': [{ ...DRILL, ...NO_REPOSITORY }, /that it was restored from/],
    'if the old server has written on': [
      { ...DRILL, continuous: { peek: async () => ({ hash: 'later' }) } },
      /not the newest/,
    ],
  },
);
refuses(
  'PromoteServer',
  { UpToDate: false },
  {
    'without --up-to-date if the old server has written on': [
      { ...DRILL, continuous: { peek: async () => ({ hash: 'later' }) } },
      /not the newest/,
    ],
    'if the repository cannot be read': [
      { ...DRILL, continuous: { peek: failing(new Error('outage')) } },
      /read: outage/,
    ],
    'until its first point is durable': [
      { ...DRILL, continuous: { save: async () => false, state: { problem: 'the disk is full' } } },
      /cannot be written: the disk is full/,
    ],
  },
);
refuses(
  'ResumeAccount',
  { AccountId: ACCOUNT },
  {
    'for an active account': [{}, /is not suspended/],
    'in a drill': [DRILL, /Promote this server first/],
  },
);

test('custodians are not asked to approve a dry run, or a promotion without a restore', async () => {
  const { find } = await serverIn({});
  for (const [name, input, refusal] of [
    ['ResumeAccount', { DryRun: true }, /needs no approval/],
    ['PromoteServer', { UpToDate: true }, /nothing to promote/],
  ] as const) {
    const { approval } = find(name);
    await assert.rejects(async () => approval !== 'none' && approval.describe(input), refusal);
  }
});

test('DeleteBackup removes its own folder, but neither another backup nor a link', async (t) => {
  const folder = await temporaryFolder(t);
  for (const id of ['a', 'b']) await initRepository(join(folder, id), id);
  await symlink(join(folder, 'a'), join(folder, 'link'));
  const remove = async (name: string) =>
    (await serverIn({ backup: { path: join(folder, name) } })).call('DeleteBackup', { BackupId: 'a' });
  for (const name of ['b', 'link']) await assert.rejects(remove(name), /backup a is not in/);
  await remove('a');
  assert.deepEqual([existsSync(join(folder, 'a')), existsSync(join(folder, 'b'))], [false, true]);
});

test('DeleteBackup leaves the thread pool to calls, and follows no link in the backup', async (t) => {
  const folder = await temporaryFolder(t);
  const [path, other] = [join(folder, 'a'), join(folder, 'b')];
  for (const id of ['a', 'b']) await initRepository(join(folder, id), id);
  await symlink(other, join(path, 'link'));
  const files = 200;
  for (let file = 0; file < files; file += 1) writeFileSync(join(path, 'partial', String(file)), '');
  const { call } = await serverIn({ backup: { path } });
  let requests = 0;
  const hook = createHook({ init: (_, type) => void (type.startsWith('FSREQ') && requests++) }).enable();
  await call('DeleteBackup', { BackupId: 'a' }).finally(() => hook.disable());
  assert.ok(requests > 0 && requests < files, `${requests} requests went to the thread pool`);
  assert.deepEqual([existsSync(path), existsSync(join(other, 'partial'))], [false, true]);
});

test('a server continues its repository only after that has stayed unchanged for two minutes', async (t) => {
  let uptime = 119.5;
  t.mock.method(process, 'uptime', () => uptime);
  const peeking = (summary: object) => ({
    ...DRILL,
    continuous: { peek: async () => ({ hash: 'newest', summary }) },
  });
  const { call, parts } = await serverIn(peeking({}));
  const waiting = { Restore: { UpToDate: false }, Promotion: { IsContinued: true, WaitSeconds: 1 } };
  assert.partialDeepStrictEqual(await call('DescribeRecovery'), waiting);
  await assert.rejects(call('PromoteServer', { UpToDate: false }), /may still be running/);
  assert.equal(parts.suspension.serverState, 'unpromoted');
  uptime = 120;
  assert.partialDeepStrictEqual(await call('PromoteServer', { UpToDate: false }), {
    SuspendedAccounts: [ACCOUNT],
  });
  assert.equal(parts.suspension.restore?.value.follows, 'newest');

  uptime = 0;
  const handedOver = { Restore: { UpToDate: true }, Promotion: { WaitSeconds: 0 } };
  assert.partialDeepStrictEqual(
    await (await serverIn(peeking({ isFinal: true }))).call('DescribeRecovery'),
    handedOver,
  );
  const moved = await serverIn(DRILL);
  await moved.call('PromoteServer', { UpToDate: false });
  assert.equal(moved.parts.suspension.restore?.value.follows, undefined);
});

const ROLLBACK = { promoted: 'no', newestPoint: null };
const rollingBack = (summary: object, restore = {}, backup = {}): Situation => ({
  restore: { ...ROLLBACK, ...restore },
  backup: { kind: 'repository', ...backup },
  continuous: { peek: async () => ({ hash: 'later', summary: { repository: 'a', ...summary } }) },
});

test('a rollback waits until the old server has written nothing for two minutes', async (t) => {
  let [uptime, hash] = [1000, 'first'];
  t.mock.method(process, 'uptime', () => uptime);
  const peek = async () => ({ hash, summary: { repository: 'a' } });
  // Leaving recovery mode with an older state does not show that the original has stopped.
  const { call, parts } = await serverIn({ ...rollingBack({}, { isRecovery: true }), continuous: { peek } });
  const promote = () => call('PromoteServer', { UpToDate: false });
  await assert.rejects(promote(), /unchanged in 120 seconds/);
  [uptime, hash] = [1120, 'second'];
  await assert.rejects(promote(), /unchanged in 120 seconds/);
  uptime = 1239;
  await assert.rejects(promote(), /unchanged in 1 seconds/);
  uptime = 1240;
  await promote();
  assert.equal(parts.suspension.restore?.value.follows, 'second');
});

test('a rollback is not up to date, even if the old server has handed over', async () => {
  const { call } = await serverIn(rollingBack({ isFinal: true }));
  const described = { Restore: { UpToDate: false }, Promotion: { IsContinued: true, WaitSeconds: 0 } };
  assert.partialDeepStrictEqual(await call('DescribeRecovery'), described);
});

refuses(
  'PromoteServer',
  { UpToDate: false },
  {
    'into the original repository after a restore from a copy': [
      rollingBack({}, { isCopy: true }),
      /needs a new/,
    ],
    'into a repository that records a later theft': [rollingBack({}, { predatesTheft: true }), /needs a new/],
    'into a repository of another server': [rollingBack({ repository: 'b' }), /needs a new/],
    'into a former repository': [rollingBack({}, {}, { isLeft: true }), /needs a new/],
    'into an on-demand backup': [rollingBack({ isOnDemand: true }), /needs a new/],
  },
);

test('the list of last copies is not final before the new chain has examined the objects', async () => {
  const written = { continuous: { state: { newest: {} } } };
  const unexamined = [{ kind: 'content', standing: 'replaceable' }];
  const lastCopies = { listLeftBehind: async () => unexamined, describe: () => undefined };
  for (const [situation, IsIncomplete] of [
    [written, false],
    [NO_REPOSITORY, false],
    [{ ...written, parts: { lastCopies } }, true],
    [DRILL, true],
    [{}, true],
  ] as const)
    assert.partialDeepStrictEqual(await (await serverIn(situation)).call('ListLastCopies'), { IsIncomplete });
});

test('pruning does not shorten the record of a repository whose provider may keep everything', () => {
  const record: BackupRecord = {
    id: 'a',
    path: '',
    status: 'Complete',
    created: 1,
    holds: { domainKeys: [1, 2] },
  };
  const kept = { number: 5, time: 50, domainKeys: [2], clusters: [], staleClusters: [] };
  assert.deepEqual(withoutPointsBefore(record, kept), {
    ...record,
    firstPoint: 5,
    created: 50,
    holds: { domainKeys: [2] },
  });
  const provided = { ...record, provider: 'store' };
  assert.deepEqual(withoutPointsBefore(provided, kept), { ...provided, firstPoint: 5 });
});

test('a volume is overdue only on a server that should be backing it up', async () => {
  const state = { backedUp: 0, volumes: [{ id: 'vol-a', created: 0 }] } as never;
  const detect = async (kind: string, situation: Situation) =>
    backupProblems.kinds[kind]?.detect((await serverIn(situation)).parts, state);
  assert.equal(await detect('BackupStale', {}), 'the server knows of no complete backup');
  assert.equal(await detect('VolumeBackupStale', {}), 'vol-a');
  for (const situation of [DRILL, NO_REPOSITORY, { stage: 'done' }])
    assert.equal(await detect('VolumeBackupStale', situation), undefined);
});

test('a suspended account admits only the operator, services, and its own new access keys', async () => {
  const { suspension } = (await serverIn(PROMOTED)).parts;
  for (const [id, created] of Object.entries({ old: 99, new: 100, postdated: 101 }))
    await overwriteRow(rows, accessKeyTable.name, id, { created });
  const other = '444455556666';
  const check = async (caller: object, account: string = ACCOUNT, owner: string = ACCOUNT) =>
    suspension.check({ account, caller: { account, ...caller } } as Call, owner);
  for (const caller of [{ type: 'Operator' }, { type: 'AWSService' }, { accessKeyId: 'new' }])
    await check(caller);
  for (const caller of [
    {},
    { accessKeyId: 'old' },
    { accessKeyId: 'postdated' },
    { accessKeyId: 'new', session: {} },
  ])
    await assert.rejects(check(caller), /is suspended/);
  await assert.rejects(check({ accessKeyId: 'new' }, other), /is suspended/);
  await assert.rejects(check({ accessKeyId: 'old' }, ACCOUNT, other), /is suspended/);
  await check({ accessKeyId: 'old' }, other, other);
});

test('an API process starts its work once, and not at all if it is in recovery mode for refused rows', async () => {
  const { suspension } = (await serverIn({})).parts;
  for (const [mode, expected] of [
    ['recovery', []],
    ['serving', ['hosts', 'work']],
  ] as const) {
    const started: string[] = [];
    const outside = {
      backup: { start: async () => undefined, refuseRollback: async () => undefined } as never,
      openHosts: () => started.push('hosts'),
    };
    using activation = new Activation({ rows, suspension, freshRows: { mode } } as never);
    activation.onReady(() => started.push('work'));
    await activation.begin(outside, { othersMayPromote: false });
    await activation.activate(outside);
    assert.deepEqual(started, expected);
  }
});

test('a recovery point that waits for starting HSMs is no failure of the backup at first', async () => {
  const detect = async (state: object) => {
    const { parts } = await serverIn({ continuous: { state: { problem: 'reason', ...state } } });
    return backupProblems.kinds.BackupFailing?.detect(parts, undefined);
  };
  assert.equal(await detect({ isWaiting: true, since: DAY_MS - 119_000 }), undefined);
  assert.equal(await detect({ isWaiting: true, since: DAY_MS - 120_000 }), 'reason');
  assert.equal(await detect({}), 'reason');
});
