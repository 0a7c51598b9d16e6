/** A `FairQueue` that shares a worker by time, against a simulated worker and clock. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { FairQueue } from '../../../src/base/scheduling/fair-queue.ts';
import { TimeShares } from '../../../src/base/scheduling/time-shares.ts';

/** Simulates a worker that runs tasks in order of arrival, and whose replies take `travelMs` to return. */
function simulate(t: TestContext, travelMs = 0) {
  let now = 0;
  let busyUntil = 0;
  t.mock.method(performance, 'now', () => now);
  const queue = new FairQueue(16, { byTime: new TimeShares(25) });
  const replies: { at: number; resolve(): void }[] = [];
  const work = (costMs: number) =>
    new Promise<void>((resolve) => {
      busyUntil = Math.max(now, busyUntil) + costMs;
      replies.push({ at: busyUntil + travelMs, resolve });
    });
  return {
    /** Starts callers that each repeat a task. Returns their total time, and the last call's duration. */
    start(account: string, callers: number, costMs: number) {
      const result = { usedMs: 0, lastMs: 0 };
      const repeat = async () => {
        for (;;) {
          const began = now;
          await queue.run(account, () => work(costMs));
          result.usedMs += costMs;
          result.lastMs = now - began;
        }
      };
      for (let caller = 0; caller < callers; caller += 1) void repeat();
      return result;
    },
    async advance(ms: number) {
      for (const end = now + ms; now < end; await new Promise(setImmediate)) {
        const reply = replies.shift() ?? assert.fail('the worker is idle although tasks wait');
        now = reply.at;
        reply.resolve();
      }
    },
  };
}

test('accounts with a backlog get equal time, whatever their tasks cost', async (t) => {
  const { start, advance } = simulate(t);
  const [costly, cheap] = [start('a', 50, 50), start('b', 50, 1)];
  await advance(5000);
  assert.ok(Math.abs(costly.usedMs - cheap.usedMs) < 500, JSON.stringify({ costly, cheap }));
});

test('a single call waits for at most two costly tasks of another account, and not for all its slots', async (t) => {
  const { start, advance } = simulate(t);
  start('a', 50, 100);
  await advance(1000);
  const single = start('b', 1, 1);
  await advance(3000);
  assert.ok(single.usedMs > 0 && single.lastMs <= 201, JSON.stringify(single));
});

test('an account cannot save up time while it is idle', async (t) => {
  const { start, advance } = simulate(t);
  const first = start('a', 50, 10);
  await advance(5000);
  const before = first.usedMs;
  start('b', 50, 10);
  await advance(1000);
  assert.ok(first.usedMs - before >= 400, String(first.usedMs - before));
});

test('the way to a distant worker does not count as work, so all slots stay in use', async (t) => {
  const { start, advance } = simulate(t, 99);
  const accounts = [start('a', 20, 1), start('b', 20, 1)];
  await advance(2000);
  const used = accounts.reduce((sum, { usedMs }) => sum + usedMs, 0);
  assert.ok(used >= 16 * 19, String(used));
});
