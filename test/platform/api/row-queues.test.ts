import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { asParty } from '../../../src/base/scheduling/party.ts';
import { type HeldRows, RowQueues } from '../../../src/platform/api/row-queues.ts';
import { seeded } from '../../support/random.ts';

const change = (...ids: string[]) => ({
  expect: ids.map((id) => ({ table: 'setting' as const, id, read: undefined })),
});
const settled = () => new Promise(setImmediate);

describe('rows are held by one call at a time', () => {
  test('later calls wait in order, and learn that they waited', async () => {
    const queues = new RowQueues(10);
    const calls = [0, 1, 2].map((): HeldRows => new Set());
    const order: string[] = [];
    const taken = calls.map((held, i) =>
      queues.take(held, change('a')).then((waited) => order.push(`${i} ${waited}`)),
    );
    await settled();
    assert.deepEqual(order, ['0 false']);
    for (const held of calls) {
      queues.release(held);
      await settled();
    }
    await Promise.all(taken);
    assert.deepEqual(order, ['0 false', '1 true', '2 true']);
  });

  test('parties take turns at a row, and each has a limit of its own', async () => {
    const queues = new RowQueues(3);
    const order: string[] = [];
    const call = (party: string) =>
      asParty(party, async () => {
        const held: HeldRows = new Set();
        await queues.take(held, change('a'));
        order.push(party);
        queues.release(held);
      });
    const outcomes = await Promise.allSettled([...'aaaaab'].map(call));
    assert.equal(
      outcomes.findIndex(({ status }) => status === 'rejected'),
      4,
    );
    assert.equal(order.join(''), 'aabaa');
  });

  test('rows that are free, or already held by the same call, are acquired immediately', async () => {
    const queues = new RowQueues(10);
    const held: HeldRows = new Set();
    assert.equal(await queues.take(held, change('a')), false);
    assert.equal(await queues.take(held, change('a', 'b')), false);
    queues.release(held);
    assert.equal(await queues.take(new Set(), change('b', 'a')), false);
  });

  test('a row released with no waiters is free', async () => {
    const queues = new RowQueues(0);
    const held: HeldRows = new Set();
    await queues.take(held, change('a'));
    await assert.rejects(queues.take(new Set(), change('a')), { code: 'ThrottlingException' });
    queues.release(held);
    assert.equal(await queues.take(held, change('a')), false);
  });

  for (const table of ['bucket', 'upload', 'snapshot'] as const)
    test(`changes do not wait for each other if they only depend on the same row of ${table}`, async () => {
      const queues = new RowQueues(0);
      const condition = { expect: [{ table, id: 'a', read: undefined }] };
      assert.equal(await queues.take(new Set(), condition), false);
      assert.equal(await queues.take(new Set(), condition), false);
    });

  test('no combination of rows deadlocks, and no row has two holders', async () => {
    const queues = new RowQueues(1000);
    const random = seeded('row queues');
    const holders = new Map<string, number>();
    let most = 0;
    const call = async (): Promise<void> => {
      const held: HeldRows = new Set();
      for (let run = 0; run < 3; run++) {
        const ids = Array.from({ length: 3 }, () => `r${random.below(6)}`);
        await queues.take(held, change(...ids));
      }
      for (const row of held) {
        const count = (holders.get(row) ?? 0) + 1;
        holders.set(row, count);
        most = Math.max(most, count);
      }
      await settled();
      for (const row of held) holders.set(row, (holders.get(row) ?? 0) - 1);
      queues.release(held);
    };
    await Promise.all(Array.from({ length: 200 }, call));
    assert.equal(most, 1);
  });
});
