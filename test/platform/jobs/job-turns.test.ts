import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { openRows } from '../../../src/platform/database/rows.ts';
import { joinChanges } from '../../../src/platform/database/table.ts';
import { ClockGuard } from '../../../src/platform/jobs/clock-guard.ts';
import { type JobHandler, JobRunner, schedule } from '../../../src/platform/jobs/job-runner.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';

const NOW = Date.UTC(2026, 0, 1);

async function setUp(t: TestContext, concurrency: number, run: JobHandler['run']) {
  const opened = await temporaryStore();
  const rows = await openRows(opened.store, new HmacAuthenticator());
  const handler = { destructive: false, run };
  const runner = new JobRunner({
    rows,
    concurrency,
    clock: { now: () => NOW },
    log: () => undefined,
    owner: 'api-process',
    isSuspended: (account) => account === 'suspended',
    handlers: { work: handler, other: handler },
    guard: new ClockGuard({ rows, lastTime: () => NOW }),
  });
  t.after(() => runner.stop().then(() => opened.destroy()));
  /** Schedules jobs whose id is their account. The last one is due now. */
  const plan = (account: string, length = 1, kind = 'work') => {
    const jobs = Array.from({ length }, (_, i) =>
      schedule({ id: account, kind, due: NOW - i, payload: { account } }),
    );
    return rows.commit(joinChanges(jobs));
  };
  return { rows, runner, plan };
}

test('the jobs of accounts take turns, however many one of them has', async (t) => {
  const ran: string[] = [];
  const { runner, plan } = await setUp(t, 1, async ({ id }) => void ran.push(id));
  await plan('a', 300);
  await plan('b');
  await plan('c', 1, 'other');
  while (ran.length < 4) await runner.poll().then(() => runner.idle());
  assert.deepEqual(ran.slice(0, 4), ['a', 'b', 'c', 'a']);
  await plan('d');
  const before = ran.length;
  while (!ran.includes('d')) await runner.poll().then(() => runner.idle());
  assert.ok(ran.indexOf('d') < before + 5);
});

test('the jobs of one account leave a slot to the others', async (t) => {
  const stalled = Promise.withResolvers<void>();
  const ran = Promise.withResolvers<void>();
  const { runner, plan } = await setUp(t, 4, async ({ id }) =>
    id === 'a' ? stalled.promise : ran.resolve(),
  );
  await plan('a', 5);
  await runner.poll();
  const { running } = runner.status();
  await plan('b');
  await runner.poll();
  if (running === 3) await ran.promise;
  stalled.resolve();
  assert.equal(running, 3);
});

test('the overdue jobs of a suspended account are not read at every poll, and delay no new job', async (t) => {
  const ran: string[] = [];
  const { rows, runner, plan } = await setUp(t, 1, async ({ id }) => void ran.push(id));
  const held = Array.from({ length: 600 }, (_, i) =>
    schedule({ id: `${i}`, kind: 'work', due: NOW - 60_000, payload: { account: 'suspended' } }),
  );
  await rows.commit(joinChanges(held));
  await runner.poll();
  await plan('b');
  const scans = t.mock.method(rows, 'scanPastDamage');
  await runner.poll();
  const pages = await Promise.all(scans.mock.calls.map(({ result }) => result));
  assert.equal(pages.flat().length, 1);
  await runner.idle();
  assert.deepEqual(ran, ['b']);
});
