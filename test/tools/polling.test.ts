import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitFor, waitForSuccess } from '../support/polling.ts';

const SHORT = { timeoutMs: 20 };

test('waitFor returns the first truthy result, and does not poll again after an error', async () => {
  const results = [undefined, false, 0, '', 'ready'];
  assert.equal(await waitFor('a result', () => results.shift()), 'ready');
  await assert.rejects(
    waitFor('a result', () => assert.fail('broken')),
    { message: 'broken' },
  );
});

test('a timeout names what was awaited, and the last result, state or error', async () => {
  await assert.rejects(
    waitFor('a key', () => 0, SHORT),
    /waiting for: a key\nLast seen: 0/,
  );
  await assert.rejects(
    waitFor('a key', () => false, { ...SHORT, describe: () => 'its log' }),
    /a key.*its log/s,
  );
  await assert.rejects(
    waitForSuccess('a login', () => Promise.reject(new Error('refused')), SHORT),
    /a login.*refused/s,
  );
});

test('waitForSuccess repeats a call that throws, and returns even a falsy result', async () => {
  let attempts = 0;
  assert.equal(await waitForSuccess('a call', () => (++attempts < 3 ? assert.fail() : 0)), 0);
});

test('the deadline passes although the timers and the clocks are mocked', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => 0);
  await assert.rejects(
    waitFor('a key', () => false, SHORT),
    /Timed out/,
  );
});
