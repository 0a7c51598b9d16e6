import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FairQueue } from '../../src/core/fair-queue.ts';

test('parties take turns regardless of their queue lengths', async () => {
  const queue = new FairQueue(2);
  const order: string[] = [];
  let [running, most] = [0, 0];
  const work = (party: string) =>
    queue.run(party, async () => {
      order.push(party);
      running += 1;
      most = Math.max(most, running);
      await new Promise(setImmediate);
      running -= 1;
      if (party === 'c') throw new Error('failed');
      return party;
    });
  const busy = Array.from({ length: 6 }, () => work('a'));
  const others = Promise.allSettled([work('b'), work('c'), work('b')]);
  assert.deepEqual(await Promise.all(busy), Array(6).fill('a'));
  assert.deepEqual(
    (await others).map(({ status }) => status),
    ['fulfilled', 'rejected', 'fulfilled'],
  );
  assert.equal(order.join(''), 'aaabcabaa');
  assert.equal(most, 2);
  assert.equal(await work('b'), 'b');
});
