import assert from 'node:assert/strict';
import { afterEach, beforeEach, describe, it } from 'node:test';
import type { Json } from '../../../src/base/text/json.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import type { ApiProcessRows } from '../../../src/platform/database/rows-contract.ts';
import { ClockGuard } from '../../../src/platform/jobs/clock-guard.ts';
import { hasOverdueJob, jobTable } from '../../../src/platform/jobs/job-record.ts';
import { type JobHandler, JobRunner, schedule } from '../../../src/platform/jobs/job-runner.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';

describe('jobs during which the process dies', () => {
  let opened: Awaited<ReturnType<typeof temporaryStore>>;
  let rows: ApiProcessRows;
  let now: number;
  let logged: string[];
  beforeEach(async () => {
    opened = await temporaryStore();
    rows = await openRows(opened.store, new HmacAuthenticator());
    now = Date.UTC(2026, 0, 1);
    logged = [];
  });
  afterEach(() => opened.destroy());

  const plan = (id: string, due = now) => rows.commit(schedule({ id, kind: 'work', due, payload: {} }));
  const jobs = () => rows.scan(jobTable, '', { limit: 1000 });
  const runner = (run: JobHandler['run']) =>
    new JobRunner({
      rows,
      clock: { now: () => now },
      handlers: { work: { destructive: false, run } },
      guard: new ClockGuard({ rows, lastTime: () => now }),
      log: (event) => logged.push(event),
      owner: 'api-process',
      leaseMs: 2 ** 30,
    });

  /**
   * Polls with a runner that is never stopped, and whose handler never ends. Returns whether the job began.
   */
  async function crash(cursor: Json = 'same') {
    const reached = Promise.withResolvers<true>();
    const run: JobHandler['run'] = async (_, { progress }) => {
      await progress(cursor);
      reached.resolve(true);
      await new Promise(() => {});
    };
    const killed = runner(run);
    await killed.poll();
    const began = await Promise.race([reached.promise, killed.idle().then(() => false)]);
    return { began, failing: killed.status().failing };
  }

  it('resume at once twice, then wait longer each time and are reported', async () => {
    await plan('greedy');
    for (let runs = 0; runs < 3; runs += 1)
      assert.deepEqual(await crash(), { began: true, failing: undefined });
    for (const pauseMs of [30_000, 60_000, 120_000]) {
      assert.deepEqual(await crash(), { began: false, failing: ['work'] });
      now += pauseMs - 1;
      assert.equal((await crash()).began, false);
      now += 1;
      assert.deepEqual(await crash(), { began: true, failing: ['work'] });
    }
    assert.deepEqual(logged, ['job-failed', 'job-failed', 'job-failed']);
  });

  it('stay overdue while they wait', async () => {
    await plan('greedy');
    await plan('later', now + 1000);
    for (let runs = 0; runs < 4; runs += 1) await crash();
    assert.equal(await hasOverdueJob(rows, 'work', now), true);
    assert.equal(await hasOverdueJob(rows, 'work', now - 1), false);
  });

  it('run one at a time once they have waited', async () => {
    for (const id of ['one', 'two']) await plan(id);
    for (const job of await jobs()) await rows.commit(jobTable.update(job, { ...job.value, crashes: 3 }));
    const { promise, resolve } = Promise.withResolvers<void>();
    const careful = runner(() => promise);
    await careful.poll();
    assert.equal(careful.status().running, 1);
    resolve();
    await careful.stop();
  });

  it('never wait while they make progress', async () => {
    await plan('long');
    for (let page = 0; page < 6; page += 1)
      assert.deepEqual(await crash(page), { began: true, failing: undefined });
  });
});
