import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PendingCalls } from '../../../src/base/wire/pending-calls.ts';

const ignore = (): void => undefined;

test('each reply settles its own call, once', async () => {
  const calls = new PendingCalls<string>();
  const first = calls.start(ignore);
  const second = calls.start(ignore);
  calls.take(2)?.resolve('second');
  calls.take(1)?.reject(new Error('first'));
  assert.equal(calls.take(2), undefined);
  assert.equal(await second, 'second');
  await assert.rejects(first, /first/);
  assert.equal(calls.size, 0);
});

test('a call that cannot be sent rejects, and is not pending', async () => {
  const calls = new PendingCalls<string>();
  await assert.rejects(
    calls.start(() => assert.fail('unsent')),
    /unsent/,
  );
  assert.equal(calls.size, 0);
});

test('ids fit into 32 bits, and are never 0', () => {
  const calls = new PendingCalls<string>(2 ** 32 - 2);
  const ids: number[] = [];
  for (let i = 0; i < 2; i++) void calls.start((id) => ids.push(id));
  assert.deepEqual(ids, [2 ** 32 - 1, 1]);
});

test('calls can be rejected by their details, or all at once', async () => {
  const calls = new PendingCalls<string, { readonly due: number }>();
  const early = calls.start(ignore, { due: 1 });
  const late = calls.start(ignore, { due: 2 });
  calls.rejectAll(
    () => new Error('overdue'),
    ({ due }) => due < 2,
  );
  await assert.rejects(early, /overdue/);
  assert.deepEqual(calls.detailsOf(2), { due: 2 });
  calls.rejectAll(() => new Error('closed'));
  await assert.rejects(late, /closed/);
});
