import assert from 'node:assert/strict';
import { test } from 'node:test';
import { repeat, repeatSerially } from '../../../src/base/scheduling/repeat.ts';

test('work is repeated until it is stopped, even while a call hangs', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  const work = t.mock.fn(() => new Promise(() => undefined));
  const stop = repeat(100, work);
  t.mock.timers.tick(99);
  assert.equal(work.mock.callCount(), 0);
  t.mock.timers.tick(101);
  assert.equal(work.mock.callCount(), 2);
  stop();
  t.mock.timers.tick(1000);
  assert.equal(work.mock.callCount(), 2);
});

test('the first call can be immediate', (t) => {
  const work = t.mock.fn();
  repeat(60_000, work, { startsNow: true })();
  assert.equal(work.mock.callCount(), 1);
});

test('a repetition keeps the process alive only on request', (t) => {
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
  const before = timers();
  t.after(repeat(60_000, () => undefined));
  assert.equal(timers(), before);
  t.after(repeat(60_000, () => undefined, { keepsAlive: true }));
  assert.equal(timers(), before + 1);
});

test('serial work reports a failure once, until it succeeds or fails in another way', async (t) => {
  t.after(repeat(60_000, () => undefined, { keepsAlive: true }));
  const outcomes = ['full', 'full', 'away', undefined, 'away', 'stopped'];
  const stopping = new AbortController();
  const reported: string[] = [];
  const report = ({ message }: Error) => void reported.push(message);
  await repeatSerially({ tickMs: 1, report }, stopping.signal, async (tick) => {
    if (outcomes[tick] === 'stopped') stopping.abort();
    if (outcomes[tick] !== undefined) throw new Error(outcomes[tick]);
  });
  assert.deepEqual(reported, ['full', 'away', 'away']);
});
