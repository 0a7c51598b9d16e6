/** The job's cursor, budget and throttle, with checks that only count. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { DAY_MS } from '../../src/base/clock.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { BATCH, type Check, inBatches, type Suspect } from '../../src/scrub/contract.ts';
import { ScrubJob } from '../../src/scrub/job.ts';
import { type Pass, ScrubRecords } from '../../src/scrub/records.ts';
import { Repairer } from '../../src/scrub/repairer.ts';
import { BACKGROUND_SHARE, Throttle } from '../../src/scrub/throttle.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { silentLog } from '../support/calls.ts';
import { waitFor } from '../support/polling.ts';

async function setUp(t: TestContext) {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const records = new ScrubRecords(await openRows(store, new HmacAuthenticator()), store);
  const clock = { time: 0, now: () => clock.time };
  /** Runs one term of the job, until the stored pass of the first check is as wanted, or `stop` aborts. */
  async function lead(
    checks: readonly Check[],
    isDone: (pass: Pass) => unknown,
    stop = new AbortController(),
  ) {
    const parts = {
      records,
      clock,
      log: silentLog,
      repairer: { repair: async () => undefined },
      budget: () => 300,
    };
    const running = new ScrubJob({ ...parts, checks: () => checks }, 0).run(stop.signal);
    const hasEnded = async () => {
      if (stop.signal.aborted) return true;
      const pass = (await records.progress()).passes[checks[0]?.name ?? ''];
      return pass !== undefined && isDone(pass);
    };
    await waitFor('the progress of the pass', hasEnded, { pauseMs: 5 }).finally(() => stop.abort());
    await running;
  }
  return { records, clock, lead };
}

/** A check of five items of 100 bytes each. */
const counting = (visit: (item: number) => unknown, more: Partial<Check> = {}): Check => ({
  name: 'counting',
  everyMs: () => DAY_MS,
  async *walk(cursor = '0') {
    for (let item = Number(cursor); item < 5; item++) {
      visit(item);
      yield { cursor: String(item + 1), items: 1, bytes: 100 };
    }
  },
  ...more,
});

test('a pass continues after a restart, and the next begins when it is due', async (t) => {
  const { lead, clock } = await setUp(t);
  const visited: number[] = [];
  const stop = new AbortController();
  const check = counting((item) => visited.push(item) === 2 && stop.abort());
  await lead([check], () => false, stop);
  assert.deepEqual(visited, [0, 1]);
  await lead([check], ({ ended }) => ended !== undefined);
  clock.time = DAY_MS - 1;
  await lead([counting(() => undefined, { name: 'other' }), check], ({ ended }) => ended !== undefined);
  assert.deepEqual(visited, [0, 1, 2, 3, 4]);
  clock.time = DAY_MS;
  await lead([check], ({ ended }) => ended === DAY_MS);
  assert.equal(visited.length, 10);
});

test('a bucket is read up to its budget, and the next month continues there', async (t) => {
  const { lead, clock, records } = await setUp(t);
  const visited: number[] = [];
  const check = counting((item) => visited.push(item), { isMetered: true, everyMs: () => 365 * DAY_MS });
  await lead([check], ({ isOverBudget }) => isOverBudget);
  await records.setRequest({ id: 'within', time: 0, isHurried: true, ignoresBudget: false });
  await lead([counting(() => undefined, { name: 'other' }), check], ({ ended }) => ended !== undefined);
  assert.deepEqual(visited.splice(0), [0, 1, 2]);
  clock.time = 30 * DAY_MS;
  await lead([check], ({ ended }) => ended !== undefined);
  assert.deepEqual(visited.splice(0), [3, 4]);
  clock.time += 1;
  await records.setRequest({ id: 'beyond', time: 0, isHurried: true, ignoresBudget: true });
  await lead([check], ({ ended }) => ended === clock.time);
  assert.deepEqual(visited, [0, 1, 2, 3, 4]);
});

test('a check that fails keeps its cursor, and does not stop the others', async (t) => {
  const { lead, records } = await setUp(t);
  const failing = counting((item) => assert.ok(item < 2, 'outage'), { name: 'failing' });
  await lead([counting(() => undefined), failing], ({ ended }) => ended !== undefined);
  const { cursor, failure } = (await records.progress()).passes.failing ?? assert.fail();
  assert.deepEqual([cursor, failure], ['2', 'outage']);
});

test('the cursor does not pass a suspect that waits for its batch', async () => {
  const suspects: Suspect[] = [{ kind: 'log', segment: 0 }];
  async function* steps() {
    yield* [{ cursor: '1' }, { cursor: '2', suspects }, { cursor: '3' }];
  }
  const batched = await Array.fromAsync(inBatches(steps()));
  assert.deepEqual([batched.flatMap(({ cursor }) => cursor ?? []), batched.at(-1)], [['1'], { suspects }]);
});

test('dense damage is repaired in whole batches, and large items do not outrun the budget', async () => {
  async function sizesOfBatches(count: number, bytes: number) {
    async function* steps() {
      for (let bundle = 0; bundle < count; bundle++)
        yield { cursor: String(bundle), items: 1, bytes, suspects: [{ kind: 'tiles', bundle } as const] };
    }
    const batched = await Array.fromAsync(inBatches(steps()));
    return batched.flatMap(({ suspects = [] }) => (suspects.length > 0 ? [suspects.length] : []));
  }
  assert.deepEqual(await sizesOfBatches(3 * BATCH, 0), [BATCH, BATCH, BATCH]);
  assert.deepEqual(await sizesOfBatches(3, 2 ** 30), [1, 1, 1]);
});

test('in the background, the pauses are 24 times as long as the work', async (t) => {
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const throttle = new Throttle(Infinity);
  const sleep = t.mock.method(throttle, 'sleep', async () => undefined);
  for (const workMs of [2, 8]) {
    await throttle.measure(BACKGROUND_SHARE, async () => (now += workMs));
    await throttle.pause();
  }
  assert.deepEqual(
    sleep.mock.calls.flatMap((call) => call.arguments),
    [240],
  );
});

test('a wake does not shorten the pause after a costly step, unless an operator has asked for a pass', async (t) => {
  const { records, clock } = await setUp(t);
  const now = performance.now.bind(performance);
  const visited: number[] = [];
  t.mock.method(performance, 'now', () => now() + 100_000 * Math.min(visited.length, 1));
  const checks = () => [counting((item) => visited.push(item))];
  const repairer = { repair: async () => undefined };
  const job = new ScrubJob({ records, clock, log: silentLog, repairer, budget: () => 0, checks }, 0);
  const stop = new AbortController();
  const running = job.run(stop.signal);
  try {
    await waitFor('the first visit', () => visited.length > 0, { pauseMs: 5 });
    for (let i = 0; i < 5; i++) await delay(5).then(job.wake);
    assert.deepEqual(visited, [0]);
    await records.setRequest({ id: 'now', time: 0, isHurried: true, ignoresBudget: false });
    job.wake();
    await waitFor('six visits', () => visited.length >= 6, { pauseMs: 5 });
  } finally {
    stop.abort();
    await running;
  }
});

test('neither an outage nor an I/O error counts as damage, and a failed repair is not a loss', async (t) => {
  const { records, clock } = await setUp(t);
  const suspect: Suspect = { kind: 'tiles', bundle: 0 };
  const outage = () => Promise.reject(new StoreError('unavailable', 'outage'));
  const stateAfter = async (examine: ConstructorParameters<typeof Repairer>[0]['examine']) => {
    const parts = { records, clock, log: silentLog, placeOf: () => '', journal: async () => undefined };
    await new Repairer({ ...parts, examine }).repair([suspect]);
    return (await records.finding(suspect))?.state;
  };
  await assert.rejects(stateAfter(outage), /outage/);
  assert.equal(await records.finding(suspect), undefined);
  assert.equal(await stateAfter(() => Promise.reject(new Error('EIO'))), 'unreadable');
  assert.equal(await stateAfter(async () => ({ name: '', repair: outage })), 'pending');
  assert.equal(await stateAfter(async () => ({ name: '', repair: async () => false })), 'lost');
  assert.equal(await stateAfter(async () => ({ name: '', repair: async () => true })), undefined);
});

test('an item that a read has reported counts as waiting until it has a finding', async (t) => {
  const { records, clock } = await setUp(t);
  const parts = { records, clock, log: silentLog, placeOf: () => '', journal: async () => undefined };
  const repairer = new Repairer({ ...parts, examine: async () => ({ name: '', repair: async () => false }) });
  for (const bundle of [0, 1]) repairer.report({ kind: 'tiles', bundle });
  await repairer.repair([{ kind: 'tiles', bundle: 0 }]);
  assert.equal(repairer.waiting, 1);
  const repairing = repairer.repairReported();
  assert.equal(repairer.waiting, 1);
  await repairing;
  assert.equal(repairer.waiting, 0);
});

test('the repairer reports when the last finding is gone, so that pruning can resume', async (t) => {
  const { records, clock } = await setUp(t);
  const suspect: Suspect = { kind: 'tiles', bundle: 0 };
  const examined = [{ name: '', repair: async () => false }];
  const parts = { records, clock, log: silentLog, placeOf: () => '', journal: async () => undefined };
  const repairer = new Repairer({ ...parts, examine: async () => examined.pop() });
  const afterRepairs = t.mock.fn(async () => undefined);
  repairer.afterRepairs = afterRepairs;
  const calls: number[] = [];
  for (let i = 0; i < 3; i++)
    calls.push(await repairer.repair([suspect]).then(() => afterRepairs.mock.callCount()));
  assert.deepEqual(calls, [0, 1, 1]);
});

test('a stop does not wait for the snapshot that a repair has started', { timeout: 30_000 }, async (t) => {
  const { records, clock } = await setUp(t);
  const parts = { records, clock, log: silentLog, placeOf: () => '', journal: async () => undefined };
  const suspects: Suspect[] = [
    { kind: 'tiles', bundle: 0 },
    { kind: 'backup', file: 'a' },
  ];
  for (const suspect of suspects) {
    const stop = new AbortController();
    const endlessSnapshot = () => new Promise<never>(() => setImmediate(() => stop.abort()));
    const examine = async ({ kind }: Suspect) =>
      kind === 'backup' ? endlessSnapshot() : { name: '', repair: async () => true };
    const repairer = new Repairer({ ...parts, examine });
    repairer.afterRepairs = endlessSnapshot;
    await assert.rejects(repairer.repair([suspect], stop.signal), { name: 'AbortError' });
    assert.equal(await records.finding(suspect), undefined);
  }
});
