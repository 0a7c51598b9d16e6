/** What the rest of the server learns from its backup, when the repository fails, hangs or is handed over. */

import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { existsSync } from 'node:fs';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { nodeBackup } from '../../src/backup/deployment-kinds.ts';
import { ReplacedError } from '../../src/backup/errors.ts';
import { backupTable, getBackup } from '../../src/backup/record.ts';
import { IDENTITY_FILE } from '../../src/backup/repository/identity.ts';
import type { UnguardedAccess } from '../../src/backup/repository/removals.ts';
import { ContinuousBackup } from '../../src/backup/write/continuous.ts';
import { OnDemandBackups } from '../../src/backup/write/on-demand-backups.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { JsonLog } from '../../src/base/log.ts';
import { CallProcess } from '../../src/base/processes/call-process.ts';
import type { Term } from '../../src/base/scheduling/term.ts';
import { DatabaseDownError } from '../../src/platform/database/contract.ts';
import type { EventParts } from '../../src/platform/service/server-event.ts';
import { replaceIncompleteSnapshot } from '../../src/scrub/repository.ts';
import { createVolatileFolder } from '../support/power-cut.ts';
import { BACKUP_KEY, failWith, hang, ignore, memoryServer, orWaiting, rowOf } from './in-memory.ts';

const log = new JsonLog('error', ignore);
const outage = new Error('the disk is gone');

/** The calls to the repository's process are answered in this one, and time stands still. */
function setUp(t: TestContext) {
  const server = memoryServer();
  t.mock.timers.enable({ apis: ['setInterval'] });
  t.mock.method(performance, 'now', () => 0);
  t.mock.method(
    CallProcess.prototype,
    'call',
    (name: Exclude<keyof UnguardedAccess, 'cipher'>, args: unknown[]) =>
      Reflect.apply(server.unguarded[name], undefined, args),
  );
  const parts = {
    ...server.parts,
    log,
    beforeReadSnapshot: (): (() => Promise<void>) => ignore,
    behind: t.mock.fn(),
    isDiskNearlyFull: () => false,
    isClosed: () => false,
    captureEveryMs: () => 300_000,
  };
  const backup = new ContinuousBackup(parts);
  const start = () => backup.start().then(() => backup.writer ?? assert.fail());
  return { ...server, parts, backup, start };
}

test('a backup writes nothing after its stop', async (t) => {
  const { backup } = setUp(t);
  await backup.start();
  assert.equal(await backup.save(), true);
  await backup.stop();
  assert.equal(backup.writer, undefined);
  await assert.rejects(backup.maintain(false), /the backup is not running/);
});

test('an awaited point still waits for a large object, which a restore would otherwise lose', async (t) => {
  const { backup, start, unguarded, commits, source } = setUp(t);
  const { tableNamed } = source;
  source.tableNamed = (name) => ({ ...tableNamed(name), backup: 'async' });
  await start();
  await backup.save();
  const copy = Promise.withResolvers<boolean>();
  t.mock.method(unguarded, 'copy', () => copy.promise);
  commits.push(rowOf('note', { path: 'notes/large' }));
  const saved = backup.save();
  assert.equal(await orWaiting(saved), 'waiting');
  copy.resolve(true);
  assert.equal(await saved, true);
  assert.equal(backup.state.incomplete, 0);
});

test('a stop ends the waits of calls', async (t) => {
  const { backup, unguarded } = setUp(t);
  await backup.start();
  unguarded.probe = hang;
  const probing = backup.probe();
  assert.equal(await orWaiting(probing), 'waiting');
  await backup.stop();
  assert.equal(await orWaiting(probing), false);
});

test('after a failure, calls do not wait for the repository', async (t) => {
  const { backup, unguarded } = setUp(t);
  await backup.start();
  unguarded.probe = failWith(outage);
  assert.deepEqual([await backup.probe(), backup.problem], [false, outage.message]);
  unguarded.probe = hang;
  assert.equal(await orWaiting(backup.save()), false);
});

test('a failover of the database is not an outage of the repository, so calls wait for the next recovery point', async (t) => {
  const { backup, source } = setUp(t);
  await backup.start();
  t.mock.method(source, 'readSnapshot', failWith(new DatabaseDownError('unavailable', 'it restarts')), {
    times: 1,
  });
  assert.deepEqual([await backup.save('brief'), backup.isDown], [true, false]);
});

test('until the repository has been compared, only local files may be removed', async (t) => {
  const { backup, start, files, source } = setUp(t);
  files.clear();
  await assert.rejects((await start()).writePoint(), /repository.json is missing/);
  assert.deepEqual([await backup.isCompared(), await backup.mayRemove()], [false, true]);
  source.deployment = nodeBackup;
  assert.equal(await backup.mayRemove(), false);
});

test('the replacement of a server is reported once, however many calls detect it', async (t) => {
  const { backup, unguarded, parts } = setUp(t);
  await backup.start();
  unguarded.probe = failWith(new ReplacedError('replaced'));
  await Promise.all([backup.probe(), backup.probe()]);
  assert.equal(parts.behind.mock.callCount(), 1);
});

test('a recovery point that ends just after a failure neither ends the outage nor completes a drain', async (t) => {
  const { backup, start, unguarded, parts } = setUp(t);
  const writer = await start();
  t.mock.method(unguarded, 'probe', failWith(outage), { times: 1 });
  parts.beforeReadSnapshot = () => () => backup.probe().then(ignore);
  await assert.rejects(writer.drain(t.signal), /the repository has failed/);
  assert.equal(backup.isDown, true);
});

test('a drain fails for a volume that was not captured, but saves the rest', async (t) => {
  const { backup, start, source } = setUp(t);
  source.captures.takeMissing = async () => ({ failed: ['vol-a'] });
  await assert.rejects((await start()).drain(t.signal), /vol-a could not be captured/);
  assert.ok(backup.state.newest);
});

test('a row that is repaired before its snapshot has ended gets another snapshot at once', async (t) => {
  const { backup, source, commits, state } = setUp(t);
  await backup.start();
  await backup.maintain(false);
  const row = rowOf('key', {});
  const copies = {
    repair: (names: readonly string[]) => backup.repair(names),
    lacking: undefined,
    get pruningStopped() {
      return backup.state.pruningStopped;
    },
  };
  commits.push(row);
  await backup.save();
  commits[0] = { ...row, mac: Buffer.alloc(33) };
  const repairRow = t.mock.fn(() => {
    commits[0] = row;
    void replaceIncompleteSnapshot(copies, { firstFindings: async () => ({ listed: [], unlisted: 0 }) });
  });
  source.report = ({ kind }) => kind === 'row' && repairRow();
  state.time += DAY_MS;
  await backup.maintain(false);
  await setImmediate();
  assert.deepEqual([repairRow.mock.callCount(), copies.pruningStopped], [1, undefined]);
});

test('a drain waits for the snapshot that follows a repair, instead of reporting a loss', async (t) => {
  const { backup, start, source, commits } = setUp(t);
  const row = rowOf('key', {});
  commits.push({ ...row, mac: Buffer.alloc(33) });
  const writer = await start();
  await backup.maintain(false);
  assert.ok((await writer.drain(t.signal)).lost);
  commits[0] = row;
  source.captures.take = () => setImmediate({ obsolete: [], failed: [], captured: [] });
  const [, { lost }] = await Promise.all([backup.repair([]), writer.drain(t.signal)]);
  assert.equal(lost, undefined);
});

test('the snapshot that follows a repair is retried after a failure', async (t) => {
  const { backup, source, commits } = setUp(t);
  const row = rowOf('key', {});
  commits.push({ ...row, mac: Buffer.alloc(33) });
  await backup.start();
  await backup.maintain(false);
  commits[0] = row;
  t.mock.method(source.captures, 'take', failWith(outage), { times: 1 });
  await assert.rejects(backup.repair([]), outage);
  assert.ok(backup.state.pruningStopped);
  await backup.maintain(false);
  assert.equal(backup.state.pruningStopped, undefined);
});

test("concurrent repairs share one run, which belongs to the leader's term", async (t) => {
  const { parts, source } = setUp(t);
  const isInTerm = new AsyncLocalStorage<boolean>();
  const term: Term = { signal: t.signal, confirm: ignore, run: (work) => isInTerm.run(true, work) };
  const backup = new ContinuousBackup({ ...parts, term });
  await backup.start();
  const runs: unknown[] = [];
  source.captures.take = async () => {
    runs.push(isInTerm.getStore());
    return { obsolete: [], failed: [], captured: [] };
  };
  await Promise.all([backup.repair([]), backup.repair([])]);
  assert.deepEqual(runs, [true]);
});

test('while the repository hangs, waits end and no more work begins', async (t) => {
  const { backup, source, unguarded } = setUp(t);
  await backup.start();
  unguarded.probe = hang;
  const probing = backup.probe();
  const readSnapshot = t.mock.method(source, 'readSnapshot');
  t.mock.getter(CallProcess.prototype, 'silentMs', () => 6000);
  t.mock.timers.tick(1000);
  await setImmediate();
  assert.deepEqual(
    [await orWaiting(probing), backup.problem, readSnapshot.mock.callCount()],
    [false, 'it does not respond', 0],
  );
});

test('a repository that is slow but never silent delays a change briefly, and a new key for longer', async (t) => {
  const { backup, unguarded } = setUp(t);
  await backup.start();
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  t.mock.getter(CallProcess.prototype, 'lastProgress', () => now);
  const pass = async (ms: number) => {
    now += ms;
    t.mock.timers.tick(250);
    await setImmediate();
  };
  const { publish } = unguarded;
  const slow = Promise.withResolvers<void>();
  unguarded.publish = (...args) => slow.promise.then(() => publish(...args));
  const [change, key] = [backup.save('brief'), backup.save('long')];
  await pass(9000);
  assert.deepEqual([await orWaiting(change), backup.hasLateChanges], ['waiting', false]);
  await pass(1000);
  assert.deepEqual([await change, await orWaiting(key), backup.hasLateChanges], [false, 'waiting', true]);
  // The next change does not wait behind the late one.
  const next = backup.save('brief');
  await pass(0);
  assert.equal(await orWaiting(next), false);
  await pass(35_000);
  assert.equal(await orWaiting(key), false);
  slow.resolve();
  assert.deepEqual([await backup.save(), backup.hasLateChanges], [true, false]);
});

test('a server that is handed over captures nothing, and writes only its last recovery point', async (t) => {
  const { start, source, parts } = setUp(t);
  const writer = await start();
  const capture = t.mock.method(source.captures, 'takeMissing');
  parts.isClosed = () => true;
  t.mock.timers.tick(1000);
  await assert.rejects(writer.writePoint(), /handed over/);
  const { number, isFinal } = await writer.writeLastPoint(true);
  assert.deepEqual([number, isFinal, capture.mock.callCount()], [1, true, 0]);
});

async function setUpOnDemandBackups(t: TestContext) {
  const { source } = setUp(t);
  const { folder, cutPower } = await createVolatileFolder(t);
  source.data = join(folder, 'data');
  await mkdir(source.data);
  const { promise: recorded, resolve: append } = Promise.withResolvers();
  const events = { clock: source.clock, journal: { append }, encodeEvent: () => ({}) };
  const snapshots = new OnDemandBackups(source, BACKUP_KEY, events as unknown as EventParts, log);
  const begin = (path: string, onDemandBackups: string | null = folder) =>
    snapshots.begin(path, { onDemandBackups, seal: join(folder, 'seal') }, ignore);
  return { source, folder, cutPower, snapshots, begin, recorded };
}

test('an on-demand backup is refused wherever it could do harm', async (t) => {
  const { folder, begin } = await setUpOnDemandBackups(t);
  await mkdir(join(folder, 'backup/points'), { recursive: true });
  await writeFile(join(folder, 'backup', IDENTITY_FILE), '');
  await symlink('..', join(folder, 'link'));
  await assert.rejects(begin(folder, null), /No folder is set/);
  await assert.rejects(begin('relative'), /not an absolute path/);
  for (const [path, message] of Object.entries({
    [`backup/${IDENTITY_FILE}`]: /is not a folder/,
    'missing/new': /make that folder first/,
    data: /is in the data folder/,
    'link/new': /is not below/,
    'seal.new': /is beside the seal/,
    'backup/points/new': /is in the backup/,
  }))
    await assert.rejects(begin(join(folder, path)), { code: 'target', message });
});

test('one on-demand backup is written at a time, and its name is durable when it is recorded', async (t) => {
  const { folder, begin, recorded, cutPower, source } = await setUpOnDemandBackups(t);
  const [first, second] = await Promise.all([begin(join(folder, 'first')), begin(join(folder, 'second'))]);
  await recorded;
  assert.equal(second, undefined);
  assert.equal((await getBackup(source.rows, first?.id ?? ''))?.value.status, 'Complete');
  assert.ok(existsSync(join(cutPower(), 'first', IDENTITY_FILE)));
});

test('an on-demand backup that a kill has interrupted is removed, and recorded as failed', async (t) => {
  const { folder, snapshots, source } = await setUpOnDemandBackups(t);
  // Start the repository's real process.
  t.mock.restoreAll();
  const record = { id: 'a', path: join(folder, 'killed'), created: 0, status: 'Running' } as const;
  const partial = `${record.path}.a.partial`;
  await mkdir(join(partial, 'points'), { recursive: true });
  await source.rows.commit(backupTable.insert(record.id, record));
  await snapshots.recover();
  assert.equal(existsSync(partial), false);
  assert.equal((await getBackup(source.rows, record.id))?.value.status, 'Failed');
});

test('the captures of an on-demand backup are dropped, unless a repository needs them', async (t) => {
  const { snapshots, source } = await setUpOnDemandBackups(t);
  const { mock } = t.mock.method(source.captures, 'drop');
  for (const isContinuous of [true, false]) {
    source.isContinuous = isContinuous;
    await snapshots.recover();
    assert.equal(mock.callCount(), isContinuous ? 0 : 1);
  }
});
