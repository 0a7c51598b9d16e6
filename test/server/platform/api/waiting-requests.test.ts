import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIB } from '../../../../src/base/lru-cache.ts';
import { type Waiter, WaitingRequests } from '../../../../src/server/platform/api/waiting-requests.ts';

test('requests beyond the limit are refused at once, and those whose client has left make space', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const outcomes: string[] = [];
  const waiting = new WaitingRequests<Waiter & { readonly name: string }>(({ name }, _, failure) => {
    outcomes.push(`${name} ${failure ? 'fails' : 'runs'}`);
  });
  const caughtUp = Promise.withResolvers<void>();
  const add = (name: string) =>
    waiting.add(
      [{ name, request: { bodyBytes: 64 * MIB }, isWanted: () => name !== 'left' }],
      caughtUp.promise,
    );
  for (const name of ['first', 'left', 'excess']) add(name);
  assert.deepEqual(outcomes.splice(0), ['excess fails']);
  now += 500;
  t.mock.timers.tick(500);
  add('later');
  caughtUp.resolve();
  await caughtUp.promise;
  assert.deepEqual(outcomes, ['left fails', 'first runs', 'later runs']);
});
