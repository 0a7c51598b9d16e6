import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FairQueue } from '../../../src/base/scheduling/fair-queue.ts';
import { MemoryShares } from '../../../src/base/scheduling/memory-shares.ts';

test('parties take turns regardless of their queue lengths', async () => {
  const queue = new FairQueue(2);
  const order: string[] = [];
  let running = 0;
  let most = 0;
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

test('a party whose tasks never end leaves slots to the others, and is refused once it has too many', async () => {
  const queue = new FairQueue(3, { slots: 2, open: { max: 4, refusal: () => new Error('too many') } });
  const stalled = Promise.withResolvers<void>();
  let begun = 0;
  const stall = () =>
    queue.run('a', () => {
      begun += 1;
      return stalled.promise;
    });
  const all = Array.from({ length: 4 }, stall);
  await assert.rejects(stall(), /too many/);
  assert.deepEqual(await Promise.all(['b', 'c'].map((party) => queue.run(party, async () => party))), [
    'b',
    'c',
  ]);
  const anonymous = queue.enter('a (Anonymous)');
  assert.ok(anonymous instanceof Promise, 'the account gets no further slot as another party');
  void anonymous.then((leave) => leave());
  assert.equal(begun, 2);
  stalled.resolve();
  await Promise.all([...all, Promise.all(all).then(stall)]);
});

test('once a budget of memory is spent, only the party that holds more than its share is over it', () => {
  const shares = new MemoryShares(100);
  const release = shares.hold('a', 100);
  assert.equal(shares.isOverShare('a'), false);
  shares.hold('b', 50);
  assert.deepEqual(
    ['a', 'b', 'c'].map((party) => shares.isOverShare(party)),
    [true, false, false],
  );
  release();
  assert.equal(shares.isOverShare('a'), false);
});
