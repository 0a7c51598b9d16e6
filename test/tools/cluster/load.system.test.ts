import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Load } from '../../../tools/cluster/checker.ts';

test('the load starts rounds less often while earlier ones are unanswered', async (t) => {
  const answer = Promise.withResolvers<void>();
  const workload = t.mock.fn(() => answer.promise);
  const load = new Load([], [workload]);
  // The second round is due after one second, and the third after three. A slow machine only delays them.
  await delay(2900);
  const rounds = workload.mock.callCount();
  answer.resolve();
  await load.stop();
  assert.ok(rounds <= 2, `${rounds} rounds have started`);
});
