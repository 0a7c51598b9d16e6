/** The clock of these tests moves only when a step says so. They count turns of the event loop. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { asParty } from '../../../src/base/scheduling/party.ts';
import { yieldIfBusy, yieldIfDue } from '../../../src/base/scheduling/time-slice.ts';

let now = 0;
const turnNumber = () => performance.nodeTiming.uvMetricsInfo.loopCount;

async function setUp(t: TestContext) {
  now += 10_000;
  t.mock.method(performance, 'now', () => now);
  await nextTurn();
  const steps: { party: string; turn: number }[] = [];
  const step = (party: string, ms: number, ask = yieldIfBusy) =>
    asParty(t.name + party, async () => {
      const waiting = ask();
      if (waiting !== undefined) await waiting;
      now += ms;
      steps.push({ party, turn: turnNumber() });
    });
  return { steps, step };
}

test('cheap calls that arrive together run in one turn', async (t) => {
  const { steps, step } = await setUp(t);
  await Promise.all(Array.from({ length: 256 }, () => step('a', 0.05)));
  assert.equal(new Set(steps.map(({ turn }) => turn)).size, 1);
});

test('expensive calls get a turn each, and another party overtakes them', async (t) => {
  const { steps, step } = await setUp(t);
  await Promise.all([...Array.from({ length: 6 }, () => step('a', 21)), step('b', 0.05)]);
  assert.equal(steps.map(({ party }) => party).join(''), 'aabaaaa');
  assert.equal(new Set(steps.flatMap(({ party, turn }) => (party === 'a' ? turn : []))).size, 6);
});

test('after a long step its party rests, so that a call of several turns meets no further one', async (t) => {
  const { steps, step } = await setUp(t);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const flood = Promise.all([step('b', 0), ...Array.from({ length: 3 }, () => step('a', 30))]);
  for (let turn = 0; turn < 5; turn++) await nextTurn().then(() => step('b', 0.05));
  assert.equal(steps.map(({ party }) => party).join(''), 'baabbbbb');
  t.mock.timers.tick(30);
  await flood;
  t.mock.timers.tick(30);
});

test('a party that is alone never rests, and its long work does not hold up its calls', async (t) => {
  const { steps, step } = await setUp(t);
  await step('a', 0);
  now += 10_000;
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const work = Promise.all(Array.from({ length: 10 }, () => step('a', 6, yieldIfDue)));
  await nextTurn();
  assert.equal(asParty(`${t.name}a`, yieldIfBusy), undefined);
  await work;
  assert.equal(new Set(steps.slice(1).map(({ turn }) => turn)).size, 10);
});
