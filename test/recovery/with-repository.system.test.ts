/**
 * Failovers to an asynchronous standby, with a backup repository. The tests run in order on one site.
 * `npm run soak -- failovers` repeats the first two kinds FAILOVERS times, and prints the range of their
 * recovery times.
 */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { readdirSync, renameSync } from 'node:fs';
import { loadavg } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import type { KMS } from '@aws-sdk/client-kms';
import { HistoryFile } from '../../src/audit-tree/history/history-file.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholm } from '../support/command-line.ts';
import { establishCustodians, runApproved } from '../support/custodians.ts';
import { waitFor, waitForSuccess } from '../support/polling.ts';
import type { TestPostgres } from '../support/postgres.ts';
import { processesOf } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess, type TestServer } from '../support/server.ts';
import { startInRecoveryMode } from './recovery-mode.ts';
import { Ledger, startSite, untilRecovered } from './site.ts';

await requirePrograms('postgres');
const IS_SOAK = process.env.FAILOVERS !== undefined;
const FAILOVERS = Number(process.env.FAILOVERS ?? 1);
const started = new AsyncDisposableStack();
after(() => started.disposeAsync());
const site = await startSite(started, 2, true);
const [first, second] = site.nodes as [TestServer, TestServer];
const kms = site.kmsAt(first.endpoint);
const otherKms = site.kmsAt(second.endpoint);
const ledger = new Ledger();

function signalApiProcess(signal: NodeJS.Signals): void {
  for (const pid of processesOf(first.pid, 'server/api-process/main')) process.kill(pid, signal);
}

async function succeeds(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm(args);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

/** The seconds from the promotion of the standby until both nodes have answered a read, and created a key. */
interface RecoveryTimes {
  readonly reads: number;
  readonly keys: number;
}

/** Fails over to the standby, and resolves when both nodes have recovered. */
async function timeFailover(t: TestContext, standby: TestPostgres): Promise<RecoveryTimes> {
  const failed = Date.now();
  await site.failOver(standby);
  const promoted = performance.now();
  const secondsUntil = async (what: string, call: (client: KMS) => Promise<unknown>) => {
    // The times are reported in tenths of a second.
    const succeedsOn = (client: KMS) => waitForSuccess(what, () => call(client), { pauseMs: 100 });
    await Promise.all([kms, otherKms].map(succeedsOn));
    return (performance.now() - promoted) / 1000;
  };
  const reads = await secondsUntil('the node serves', (client) => client.listKeys({}));
  const keys = await secondsUntil('the node creates a key', (client) => client.createKey({}));
  await untilRecovered(site.nodes, failed);
  t.diagnostic(`reads ${reads.toFixed(1)} s, keys ${keys.toFixed(1)} s, load ${loadavg()[0]?.toFixed(1)}`);
  return { reads, keys };
}

function reportRanges(t: TestContext, times: readonly RecoveryTimes[]): void {
  for (const kind of ['reads', 'keys'] as const) {
    const seconds = times.map((each) => each[kind]);
    const range = `${Math.min(...seconds).toFixed(1)} to ${Math.max(...seconds).toFixed(1)} s`;
    t.diagnostic(`${kind}: both nodes recovered ${range} after the promotion (rounds: ${times.length})`);
  }
}

test('a restart of PostgreSQL restarts no API process, and leaves no gap', async () => {
  await ledger.round(kms);
  await site.primary().stop('immediate');
  await site.primary().start();
  for (const each of [kms, otherKms]) await waitForSuccess('the node serves', () => each.listKeys({}));
  for (const node of site.nodes)
    assert.doesNotMatch(node.logged(), /the API process restarts|the database has lost/);
});

test('after a failover under load the nodes serve again unattended, with every key and revocation', async (t) => {
  const times: RecoveryTimes[] = [];
  for (let round = 0; round < FAILOVERS; round++)
    await ledger.underLoad([kms, otherKms], async () => {
      const standby = await site.laggingStandby();
      await ledger.grows(randomInt(3, 12));
      times.push(await timeFailover(t, standby));
      await ledger.grows(2);
    });
  reportRanges(t, times);
  await ledger.assertKept(otherKms);
  const gaps = await succeeds('audit', 'tail', '--json', '--event', 'JournalGap', '--data', first.data);
  assert.match(
    gaps,
    /"rolledForward":true.*arn:aws:iam::000000000000:root|000000000000:root.*"rolledForward":true/,
  );
});

// The backup usually has nothing that this standby lacks, so the database is not rolled forward.
test('after a failover that loses only the events of reads, the nodes create keys again', {
  skip: !IS_SOAK && 'npm run soak -- failovers runs it',
}, async (t) => {
  const times: RecoveryTimes[] = [];
  for (let round = 0; round < FAILOVERS; round++) {
    const standby = await site.laggingStandby();
    await kms.listKeys({});
    times.push(await timeFailover(t, standby));
  }
  reportRanges(t, times);
  await ledger.assertKept(otherKms);
});

test('a kill at each stage of rolling forward is survived', async () => {
  await second.stop();
  const standby = await site.laggingStandby();
  for (const _ of [1, 2]) await ledger.round(kms);
  const { Origin } = await callOperator(first.data, 'CreateCheckpoint', {});
  // These come after the report, among the rows and entries, after the claim, and after the gate has opened.
  const stages = [
    'SAVEPOINT compared',
    'lockholm.log_extend',
    'DELETE FROM lockholm.change',
    'SET gap = NULL',
  ];
  let killed = 0;
  site.link.passes = (statement) => {
    if (stages.length === 0 || !statement.includes(stages[0] ?? '')) return true;
    stages.shift();
    killed = Date.now();
    signalApiProcess('SIGKILL');
    return false;
  };
  await site.failOver(standby);
  await waitFor('every stage was reached', () => stages.length === 0);
  await untilRecovered([first], killed);
  await ledger.round(kms);
  await ledger.assertKept(kms);
  assert.equal((await callOperator(first.data, 'CreateCheckpoint', {})).Origin, Origin);
  assert.equal((await callOperator(first.data, 'CheckRows', {})).Count, 0);
  const state = ['--state', join(site.folder, 'checkpoint')];
  assert.match(
    await succeeds('audit', 'verify', '--data', first.data, ...state),
    /gaps +calls from .* may be missing/,
  );
  // The repository continues, so it still restores.
  await succeeds(
    'backup',
    'restore',
    site.repository,
    '--seal',
    site.seal,
    '--data',
    join(site.folder, 'restored'),
  );
});

test('a failover that loses only events needs no operator, even if the repository is unavailable', async () => {
  await ledger.round(kms);
  const points = () => readdirSync(join(site.repository, 'points')).length;
  const standby = await site.crashLosingOnlyEvents(async () => {
    await kms.listKeys({});
    // The first of these recovery points may have been taken before the call.
    for (const _ of [1, 2]) {
      const before = points();
      await waitFor('a point is written', () => kms.listKeys({}).then(() => points() > before));
    }
  });
  renameSync(site.repository, `${site.repository}-away`);
  await site.failOver(standby);
  await waitForSuccess('the node serves', () => kms.listKeys({}));
  const returned = Date.now();
  renameSync(`${site.repository}-away`, site.repository);
  await untilRecovered([first], returned);
  await waitFor('keys are created', () =>
    ledger.round(kms).then(
      () => true,
      () => false,
    ),
  );
  await ledger.assertKept(kms);
  await succeeds(
    'backup',
    'restore',
    site.repository,
    '--seal',
    site.seal,
    '--data',
    join(site.folder, 'restored-again'),
  );
});

test('a copy that is started by mistake enters recovery mode, and the original continues its repository', async () => {
  const logged = first.logged().length;
  const database = await site.laggingStandby();
  await site.promote(database);
  await ledger.round(kms);
  const copy = await startInRecoveryMode(join(site.folder, 'copy'), site.argsFor(database.url));
  const asked = await lockholm(['recover', '--data', copy.data]).finally(copy.stop);
  assert.match(asked.stdout, /behind its backup repository.*is a copy/s);
  assert.equal(asked.code, 1);
  await ledger.round(kms);
  assert.doesNotMatch(first.logged().slice(logged), /behind its backup repository/);
});

test('recovery points of a writer that no running node has seen are applied only by lockholm recover', async () => {
  const standby = await site.laggingStandby();
  for (const _ of [1, 2]) await ledger.round(kms);
  signalApiProcess('SIGSTOP');
  await new HistoryFile(first.data).update({ nodes: [] });
  await site.failOver(standby);
  signalApiProcess('SIGKILL');
  await waitFor('the node is in recovery mode', () =>
    /the server is in recovery mode.*is a copy/.test(first.logged()),
  );
  await waitFor('it says so', async () =>
    /is in recovery mode/.test((await lockholm(['status', '--data', first.data])).stderr),
  );
  await succeeds('recover', '--yes', '--data', first.data);
  await ledger.assertKept(kms);
});

test('with custodians, a node that is given the repository of a drill does not hold the others', async () => {
  await establishCustodians(first.data);
  const data = join(site.folder, 'drill');
  const repository = join(site.folder, 'drill-repository');
  await succeeds('backup', 'init', repository);
  await succeeds('backup', 'restore', site.repository, '--seal', site.seal, '--data', data);
  const drill = await startProcess({ data, args: ['--seal', site.seal, '--backup', repository] });
  await runApproved(data, 'PromoteServer', { UpToDate: false }).finally(drill.stop);
  const args = site.argsFor(site.url).map((arg) => (arg === site.repository ? repository : arg));
  await assert.rejects(
    startInRecoveryMode(join(site.folder, 'mistaken'), args).then((node) => node.stop()),
    /the server was not held.*check that --backup/s,
  );
  await kms.createKey({});
});

test('with custodians, nodes that were replaced stay in recovery mode when --backup is removed', async () => {
  for (const node of [second, first]) await node.stop();
  const data = join(site.folder, 'successor');
  const backup = ['--backup', site.repository];
  await succeeds('backup', 'restore', site.repository, '--seal', site.seal, '--data', data);
  const successor = await startProcess({ data, args: ['--seal', site.seal, ...backup] });
  await runApproved(data, 'PromoteServer', { UpToDate: true }).finally(successor.stop);
  const late = join(site.folder, 'late');
  const args = site.argsFor(site.url);
  const replaced = await startInRecoveryMode(late, args);
  await replaced.stop();
  assert.match(replaced.logged(), /Another server has replaced it/);
  const held = await startInRecoveryMode(
    late,
    args.filter((arg) => !backup.includes(arg)),
  );
  const { stderr } = await lockholm(['recover', '--keep', '--yes', '--data', late]).finally(held.stop);
  assert.match(stderr, /alone/);
  assert.match(held.logged(), /a recovery point of another server/);
});
