import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIB } from '../../../src/base/lru-cache.ts';
import { type Waiter, WaitingRequests } from '../../../src/platform/api/waiting-requests.ts';

test('requests beyond the limit are refused at once, and those whose client has left make space', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const outcomes: string[] = [];
  const waiting = new WaitingRequests<Waiter & { readonly name: string }>(
    ({ name }, _, failure) => {
      outcomes.push(`${name} ${failure ? 'fails' : 'runs'}`);
    },
    () => 'one address',
  );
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

test('one address cannot take the space of others, and many addresses do not lift the limit', async () => {
  const refused: string[] = [];
  const waiting = new WaitingRequests<Waiter & { readonly sourceIp: string }>(
    ({ sourceIp }, _, failure) => {
      if (failure) refused.push(sourceIp);
    },
    ({ sourceIp }) => sourceIp,
  );
  const request = { bodyBytes: 64 * MIB };
  const waiters = [...'aaabcd'].map((sourceIp) => ({ sourceIp, request, isWanted: () => true }));
  const caughtUp = Promise.resolve();
  waiting.add(waiters, caughtUp);
  await caughtUp;
  assert.deepEqual(refused, ['a', 'd']);
});
