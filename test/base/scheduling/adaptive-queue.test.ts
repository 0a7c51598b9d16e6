import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { AdaptiveQueue } from '../../../src/base/scheduling/adaptive-queue.ts';

/** A queue before a resource that serves one call at a time, each in `callMs`, on a simulated clock. */
function simulate(t: TestContext, callMs: number) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => Date.now());
  const queue = new AdaptiveQueue(() => new Error('busy'));
  const seen = { served: [] as string[], refused: [] as string[], longestMs: 0, mostRunning: 0 };
  let running = 0;
  let freeAt = 0;
  const work = async () => {
    running += 1;
    freeAt = Math.max(freeAt, Date.now()) + callMs;
    seen.mostRunning = Math.max(seen.mostRunning, running);
    seen.longestMs = Math.max(seen.longestMs, freeAt - Date.now());
    await new Promise((resolve) => setTimeout(resolve, freeAt - Date.now()));
    running -= 1;
  };
  return {
    seen,
    send(party: string, count: number): void {
      for (let sent = 0; sent < count; sent += 1)
        queue.run(party, work).then(
          () => seen.served.push(party),
          () => seen.refused.push(party),
        );
    },
    async pass(ms: number): Promise<void> {
      for (let passed = 0; passed < ms; passed += Math.min(callMs, 50)) {
        await nextTurn();
        t.mock.timers.tick(Math.min(callMs, 50));
      }
      await nextTurn();
    },
  };
}

test('a slow resource gets few calls at once, and the others are refused without reaching it', async (t) => {
  const { seen, send, pass } = simulate(t, 150);
  send('a', 100);
  await pass(3000);
  assert.equal(seen.served.length + seen.refused.length, 100);
  assert.ok(seen.served.length >= 13 && seen.longestMs <= 600, JSON.stringify(seen));
  send('a', 1);
  const served = seen.served.length;
  await pass(150);
  assert.equal(seen.served.length, served + 1);
});

test('a burst to a fast resource is served whole, with many calls at once', async (t) => {
  const { seen, send, pass } = simulate(t, 1);
  send('a', 500);
  await pass(510);
  assert.deepEqual([seen.served.length, seen.mostRunning], [500, 16]);
});

test('a party with few calls is served during the flood of another, whose backlog is bounded', async (t) => {
  const { seen, send, pass } = simulate(t, 150);
  send('flood', 100);
  await pass(1000);
  send('flood', 100);
  await pass(1100);
  const refused = seen.refused.length;
  send('flood', 10);
  send('modest', 3);
  await pass(0);
  assert.equal(seen.refused.length, refused + 10);
  await pass(2000);
  assert.equal(seen.served.filter((party) => party === 'modest').length, 3);
});
