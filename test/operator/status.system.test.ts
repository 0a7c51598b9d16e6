import assert from 'node:assert/strict';
import { dirname } from 'node:path';
import { after, before, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { schedule } from '../../src/platform/jobs/job-runner.ts';
import { startOperator, type TestOperator } from '../support/operator.ts';
import { describedSeal } from '../support/seal.ts';

let operator: TestOperator;
let attempts = 0;
const destroyed: string[] = [];
const facts = [
  {
    fact: 'jurisdiction',
    about: { party: 'operator', jurisdiction: 'EU' },
    declaredBy: 'Counsel',
    declaredAt: '2026-01-01',
  },
];
before(async () => {
  operator = await startOperator({
    facts,
    jobs: {
      'fail-once': { destructive: false, run: async () => assert.ok(attempts++ > 0) },
      'destroy-it': { destructive: true, run: async ({ id }) => void destroyed.push(id) },
    },
  });
});
after(() => operator.stop());

const status = () => operator.call<Status>('GetStatus');

test('status reports the processes, locations, uptime and versions', async () => {
  operator.clock.time += 90_500;
  const { Domain, Engines, Journal, ...rest } = await status();
  const { data } = operator;
  assert.deepEqual(rest, {
    Version: '1.2.3',
    NodeVersion: process.version,
    ProcessId: 77,
    Started: '2026-01-15T12:00:00.000Z',
    UptimeSeconds: 90,
    Endpoint: 'http://127.0.0.1:4566',
    Certificates: [],
    ClientRegion: 'us-east-1',
    DataFolder: data,
    SettingsFile: '/etc/lockholm/lockholm.yaml',
    Seal: { Kind: 'file', Path: `${data}/seal`, BesideData: true },
    SealState: await describedSeal(`${data}/seal`)({ call: 'describe' }),
    Sealed: false,
    Accounts: 0,
    Jobs: { Running: 0, Clock: 'trusted', Held: [] },
    HsmClusters: [],
    KeyStores: [],
    Problems: [],
    Disks: [],
    LowDisks: [],
    Backup: { Abandoned: [], Drill: false, IncompletePoints: 0, NotBackedUp: [], SuspendedAccounts: [] },
    Facts: [
      {
        Fact: 'jurisdiction',
        About: { party: 'operator', jurisdiction: 'EU' },
        DeclaredBy: 'Counsel',
        DeclaredAt: '2026-01-01',
      },
    ],
  });
  assert.equal(dirname(rest.Seal.Path), data);
  assert.equal(Domain?.Epoch, 1);
  assert.deepEqual(
    Domain?.Keys.map(({ Id }) => Id),
    [Domain?.CurrentKey],
  );
  assert.deepEqual(
    Engines.map(({ Lane, Restarts }) => [Lane, Restarts]),
    [
      ['fast', 0],
      ['slow', 0],
    ],
  );
  assert.equal(Journal.Entries, 0);
  assert.equal((await status()).Journal.LastEntry, '2026-01-15T12:01:30.500Z', 'the call before is an entry');
});

test('status reports that the journal was truncated before the start', async () => {
  const other = await startOperator({ missingEntries: 12 });
  try {
    const { Journal } = await other.call<Status>('GetStatus');
    assert.equal(Journal.MissingEntries, 12);
  } finally {
    await other.stop();
  }
  assert.equal((await status()).Journal.MissingEntries, undefined);
});

test('destructive jobs wait while the clock is in doubt, until an operator acknowledges it', async () => {
  const { clock, rows, runner } = operator;
  const settle = async () => {
    await runner.poll();
    await runner.idle();
  };
  await settle();
  await assert.rejects(operator.call('AcknowledgeClock'), { message: /The clock is not in doubt/ });
  await rows.commit(schedule({ id: 'k', kind: 'destroy-it', due: clock.time + DAY_MS, payload: {} }));
  clock.time += 3 * DAY_MS;
  await settle();
  const { Jobs } = await status();
  assert.equal(Jobs.Clock, 'held');
  assert.deepEqual(Jobs.Held, ['destroy-it']);
  assert.match(Jobs.Message ?? '', /more than a day past/);
  assert.deepEqual(destroyed, []);
  const acknowledged = await operator.call('AcknowledgeClock');
  assert.deepEqual(acknowledged, { Clock: new Date(clock.time).toISOString() });
  await settle();
  await settle();
  assert.deepEqual(destroyed, ['k']);
  assert.equal((await status()).Jobs.Clock, 'trusted');
  assert.ok(
    (await operator.journalled()).some(
      (event) => event.includes('AcknowledgeClock') && event.includes('destroy-it'),
    ),
  );
});

test('a failing job is shown until a retry succeeds', async () => {
  const run = async () => {
    await operator.runner.poll();
    await operator.runner.idle();
    return (await status()).Jobs.Failing;
  };
  await operator.parts.rows.commit(
    schedule({ id: 'a', kind: 'fail-once', due: operator.clock.time, payload: {} }),
  );
  assert.deepEqual(await run(), ['fail-once']);
  operator.clock.time += 2000;
  assert.equal(await run(), undefined);
});

test('the status shows how long locks are delayed after a weekend, until the clock is acknowledged', async (t) => {
  const other = await startOperator();
  t.after(() => other.stop());
  const { clock, rows } = other;
  const delay = async () => (await other.call<Status>('GetStatus')).Jobs.LockDelayHours;
  for (const days of [0, 2, 1, 1]) {
    clock.time += days * DAY_MS;
    await new ClockGuard({ rows, lastTime: () => 0 }).check(clock.time);
  }
  assert.equal(await delay(), 48);
  await other.call('AcknowledgeClock');
  assert.equal(await delay(), undefined);
});
