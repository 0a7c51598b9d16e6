import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CatchUp } from '../../../src/platform/database/catch-up.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { untypedTable } from '../../../src/platform/database/table.ts';
import { isCode } from './fixtures.ts';
import { HmacAuthenticator } from './hmac-authenticator.ts';
import { temporaryStore } from './temporary.ts';

test('a refresh never joins a read of the feed that began before it', async (t) => {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const table = untypedTable('key');
  const mine = await openRows(store, new HmacAuthenticator());
  const other = await openRows(store, new HmacAuthenticator());
  const answered = Promise.withResolvers<void>();
  const delivered = Promise.withResolvers<void>();
  const position = store.position.bind(store);
  store.position = async () => {
    const found = await position();
    answered.resolve();
    return delivered.promise.then(() => found);
  };
  const early = mine.refresh();
  await answered.promise;
  await other.commit(table.insert('a', {}));
  const late = mine.refresh();
  delivered.resolve();
  await early;
  assert.equal(await late, '1');
});

test('a call waits for `store-wait` for a silent database, and the problem ends with the next answer', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const answer = Promise.withResolvers<string>();
  const logged: string[] = [];
  const catchUp = new CatchUp(
    { refresh: () => answer.promise },
    { error: () => logged.push('outage'), info: () => logged.push('end') },
    () => 45_000,
  );
  t.after(() => catchUp.stop());
  const call = catchUp.run();
  t.mock.timers.tick(44_999);
  assert.equal(catchUp.problem, undefined);
  t.mock.timers.tick(1);
  await assert.rejects(call, isCode('unavailable'));
  assert.equal(catchUp.problem, 'the database does not answer');
  answer.resolve('0');
  await catchUp.run();
  assert.equal(catchUp.problem, undefined);
  assert.deepEqual(logged, ['outage', 'end']);
});
