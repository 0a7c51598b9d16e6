import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Scheduler } from '../../../src/keys/hsm/scheduler.ts';

test('sessions take turns, and work on a copy of the request that is erased afterwards', async () => {
  const scheduler = new Scheduler();
  const greedy = {};
  const modest = {};
  const data = Buffer.from('a');
  const seen: string[] = [];
  const copies: Buffer[] = [];
  const work = (request: { data: Buffer }) => seen.push(String(request.data)) && copies.push(request.data);
  const all = [1, 2, 3].map(() => scheduler.run(greedy, { data }, work));
  data.fill('b');
  await Promise.all([...all, scheduler.run(modest, { data }, work)]);
  assert.equal(seen.join(''), 'abaa');
  assert.deepEqual(Buffer.concat(copies), Buffer.alloc(4));
});

test('while a key store is busy, it gets four times as long as an application took', async (t) => {
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const timers = t.mock.method(globalThis, 'setTimeout', (resume: () => void) => setImmediate(resume));
  const scheduler = new Scheduler();
  const work = () => {
    now += 10;
  };
  const twoJobs = () => Promise.all([scheduler.run({}, {}, work), scheduler.run({}, {}, work)]);
  scheduler.noteKeyStoreCall();
  await twoJobs();
  assert.equal(timers.mock.callCount(), 0);
  for (let i = 0; i < 64; i += 1) scheduler.noteKeyStoreCall();
  await twoJobs();
  assert.deepEqual(
    timers.mock.calls.map((call) => call.arguments[1]),
    [40],
  );
});

test('waiting requests are limited to 64 MiB', async () => {
  const scheduler = new Scheduler();
  const data = Buffer.alloc(1024 * 1024);
  const outcomes = await Promise.allSettled(
    Array.from({ length: 65 }, () => scheduler.run({}, { data }, () => 0)),
  );
  assert.deepEqual(
    outcomes.flatMap((each) => (each.status === 'rejected' ? each.reason.code : [])),
    ['busy', 'busy'],
  );
});
