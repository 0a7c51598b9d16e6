/** How a node starts its backup and waits for the leader's. Two caches of one store stand for the two. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { after, beforeEach, type TestContext, test } from 'node:test';
import { nodeBackup, singleServerBackup } from '../../src/backup/deployment-kinds.ts';
import { LeaderBackup, type SharedBackupParts } from '../../src/backup/nodes/leader-backup.ts';
import { PROGRESS_ROW, PRUNE_ROW, progressTable, pruneTable } from '../../src/backup/nodes/records.ts';
import { SharedBackup } from '../../src/backup/nodes/shared-backup.ts';
import { backupTable } from '../../src/backup/record.ts';
import { bindBackup } from '../../src/backup/start.ts';
import { storeRecoveryMode } from '../../src/backup/stored-recovery-mode.ts';
import { ContinuousBackup } from '../../src/backup/write/continuous.ts';
import { CallProcess } from '../../src/base/processes/call-process.ts';
import type { Term } from '../../src/base/scheduling/term.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { nodeTable } from '../../src/platform/database/nodes.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { withFaults } from '../support/faults.ts';
import { overwriteRow } from '../support/rows.ts';
import { BACKUP_KEY } from './in-memory.ts';
import { folderByHand } from './made-by-hand.ts';

const { store, destroy } = await temporaryStore();
after(destroy);
const authenticator = new HmacAuthenticator();
const leaderRows = await openRows(store, authenticator);
const tables = {
  allTables: [backupTable],
  tableNamed: (name: string) => (name === progressTable.name ? progressTable : backupTable),
};
const ignore = async () => undefined;

async function asLeader(table: string, id: string, value: object): Promise<void> {
  await leaderRows.refresh();
  await overwriteRow(leaderRows, table, id, value);
}

const publish = async (progress: object = {}) =>
  asLeader(progressTable.name, PROGRESS_ROW, {
    path: '/repo',
    position: await store.position(),
    state: { incomplete: 0 },
    ...progress,
  });

beforeEach(() => publish());

async function setUpNode(t: TestContext, faults: Partial<typeof store> = {}) {
  const made = await folderByHand(t);
  t.mock.method(CallProcess.prototype, 'call', (method: 'size', args: [string]) =>
    made.repository[method](...args),
  );
  const behind = t.mock.fn();
  const whileLeading = t.mock.fn(() => ignore);
  const rows = await openRows(store, authenticator);
  const source = {
    ...tables,
    deployment: nodeBackup,
    rows,
    store: withFaults(store, faults),
    clock: { now: () => 0 },
    authenticator: { verify: async () => [true] },
    domain: { inForce: { sealGeneration: 1 } },
    journal: { catchUp: ignore },
    timeline: () => '',
  };
  const parts = {
    path: '/repo',
    key: BACKUP_KEY,
    rows,
    source,
    behind,
    leader: { whileLeading },
    log: { warn: ignore },
  } as unknown as SharedBackupParts;
  const reactions = () => ({ stops: behind.mock.callCount(), leads: whileLeading.mock.callCount() });
  return { ...made, parts, rows, reactions, shared: new SharedBackup(parts) };
}

/** Fails the test, instead of letting it hang, if the call begins to poll. */
function saveAtOnce(
  t: TestContext,
  { shared, rows }: Awaited<ReturnType<typeof setUpNode>>,
): Promise<boolean> {
  const { mock } = t.mock.method(rows, 'refresh');
  mock.mockImplementationOnce(() => assert.fail('it waits'), 1);
  return shared.save().finally(() => mock.restore());
}

test('a node ignores changes of a table that it does not know', async (t) => {
  const changes = async () => [{ position: '1', table: 'last-usage', id: 'a', version: 0 }];
  const node = await setUpNode(t, { changes });
  t.mock.method(node.parts.source, 'tableNamed', () => assert.fail('there is no such table'));
  await node.shared.start();
  assert.equal(await saveAtOnce(t, node), true);
});

test('a commit does not count as saved before the start, in an outage, or because another repository has it', async (t) => {
  const node = await setUpNode(t);
  const { shared } = node;
  assert.equal(await saveAtOnce(t, node), false);
  await shared.start();
  assert.deepEqual([await saveAtOnce(t, node), shared.state], [true, { incomplete: 0 }]);
  await publish({ isDown: true });
  await asLeader(backupTable.name, 'a', {});
  assert.equal(await saveAtOnce(t, node), false);
  await publish({ path: '/another' });
  assert.equal(await saveAtOnce(t, node), false);
  await publish();
  assert.equal(await saveAtOnce(t, node), true);
});

test('a change stops waiting for a leader that publishes but does not save it, until it is saved', async (t) => {
  const node = await setUpNode(t);
  const { shared, rows } = node;
  await shared.start();
  const position = await store.position();
  await asLeader(backupTable.name, 'late', {});
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  const refresh = rows.refresh.bind(rows);
  const { mock } = t.mock.method(rows, 'refresh', async () => {
    now += 4000;
    await publish({ position, time: now });
    return refresh();
  });
  assert.deepEqual([await shared.save('brief'), shared.hasLateChanges], [false, true]);
  mock.restore();
  await publish();
  assert.deepEqual([await shared.save('brief'), shared.hasLateChanges], [true, false]);
});

test('a leader counts as silent only while the database is there', async (t) => {
  const { shared, rows } = await setUpNode(t);
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  await shared.start();
  const beatAfter = async (ms: number) => {
    now += ms;
    await asLeader(nodeTable.name, 'other', { now });
    await rows.refresh();
  };
  now += 40_000;
  assert.equal(await shared.probe(), true);
  await beatAfter(0);
  assert.equal(await shared.probe(), true);
  for (let beats = 0; beats < 11; beats++) await beatAfter(2000);
  assert.equal(await shared.probe(), false);
});

test('an outage of the database fails the start, and a pruned feed counts as unsaved', async (t) => {
  const codes: StoreError['code'][] = ['unavailable', 'pruned'];
  const changes = () => Promise.reject(new StoreError(codes.shift() ?? assert.fail(), 'no feed'));
  await publish({ isDown: true });
  const node = await setUpNode(t, { changes });
  const { shared } = node;
  await assert.rejects(shared.start(), { code: 'unavailable' });
  await shared.start();
  assert.equal(await saveAtOnce(t, node), false);
});

test('a node that is behind its repository stops and never leads', async (t) => {
  const { shared, point, reactions } = await setUpNode(t);
  await point(1, { position: '1000000' });
  await shared.start();
  assert.deepEqual(reactions(), { stops: 1, leads: 0 });
});

test('a node keeps running while its repository is unavailable', async (t) => {
  const { shared, repository, reactions } = await setUpNode(t);
  await repository.remove('repository.json');
  await shared.start();
  assert.deepEqual(reactions(), { stops: 0, leads: 1 });
});

test('a request to prune gets the answer of the leader, and fails if there is none', async (t) => {
  const { shared, rows } = await setUpNode(t);
  await shared.start();
  const refresh = rows.refresh.bind(rows);
  function answer(outcome: object): Promise<number> {
    t.mock.method(rows, 'refresh', () => asLeader(pruneTable.name, PRUNE_ROW, { outcome }).then(refresh), {
      times: 1,
    });
    return shared.prune();
  }
  assert.equal(await answer({ oldest: 7 }), 7);
  await assert.rejects(answer({ problem: 'it is damaged' }), /it is damaged/);
  await shared.stop();
  await assert.rejects(shared.prune(), /no leader has done it yet/);
});

test('an idle leader publishes once, and does not prune for a request that was answered', async (t) => {
  await asLeader(pruneTable.name, PRUNE_ROW, { outcome: { oldest: 7 } });
  const { parts, rows } = await setUpNode(t);
  t.mock.method(performance, 'now', () => 0);
  t.mock.method(ContinuousBackup.prototype, 'start', ignore);
  const prune = t.mock.method(ContinuousBackup.prototype, 'prune');
  const commit = t.mock.method(rows, 'commit');
  const term = new AbortController();
  let rounds = 0;
  const leader = new LeaderBackup(parts, { signal: term.signal } as Term, () => {
    if (++rounds === 3) term.abort();
    return true;
  });
  await once(term.signal, 'abort');
  await leader.stop();
  assert.deepEqual([prune.mock.callCount(), commit.mock.callCount()], [0, 1]);
});

/** Binds the backup of a single server, unless `apiProcess` has another deployment. */
function bind(t: TestContext, data: string, backup: string | null, apiProcess: object = {}) {
  const closing = new AsyncDisposableStack();
  t.after(() => closing.disposeAsync());
  return bindBackup({
    settings: { data, backup, backupEndpoint: null },
    live: { current: { dev: true, objects: null } },
    rows: leaderRows,
    leader: { whileLeading: () => ignore },
    handOver: { isPaused: false, onLoad: () => ignore },
    log: { warn: ignore },
    closing,
    tables,
    seal: async () => ({ BackupKey: BACKUP_KEY }),
    audit: { journal: {} },
    tree: {},
    hsmHost: {},
    deployment: singleServerBackup,
    ...apiProcess,
  } as never);
}

test('a server refuses a repository in its data folder, and a server in recovery mode does not start without a repository', async (t) => {
  const data = await temporaryFolder(t);
  await assert.rejects(bind(t, data, join(data, 'repo')), /is in the data folder/);
  storeRecoveryMode(data, 1, null);
  await assert.rejects((await bind(t, data, null)).start(), /was found behind/);
});

test('no content is removed while another node writes an on-demand backup', async (t) => {
  const { mayRemove } = await bind(t, await temporaryFolder(t), null, { deployment: nodeBackup });
  await asLeader(backupTable.name, 'on-demand', { status: 'Running' });
  assert.equal(await mayRemove(), false);
  await asLeader(backupTable.name, 'on-demand', { status: 'Complete' });
  assert.equal(await mayRemove(), true);
});
