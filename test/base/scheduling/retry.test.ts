import assert from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { exponentialBackoff, retry } from '../../../src/base/scheduling/retry.ts';

/** Returns an attempt that fails with each of the errors in turn, and then succeeds. */
const failingWith =
  (...errors: string[]) =>
  async (): Promise<string> => {
    if (errors.length > 0) throw new Error(errors.shift());
    return 'done';
  };
const isTransient = (error: unknown): boolean => String(error).includes('busy');

test('only transient errors are retried, and only so often', async () => {
  assert.equal(await retry(failingWith('busy', 'busy'), { isTransient, attempts: 3 }), 'done');
  await assert.rejects(retry(failingWith('busy 1', 'busy 2'), { isTransient, attempts: 2 }), /busy 2/);
  await assert.rejects(retry(failingWith('busy', 'broken'), { isTransient }), /broken/);
});

test('an error before a retry is final', async () => {
  const beforeRetry = () => Promise.reject(new Error('busy for good'));
  await assert.rejects(retry(failingWith('busy'), { isTransient, beforeRetry }), /for good/);
});

test('pauses grow up to their maximum', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  // Named imports of `node:timers/promises` see the mock only after this call.
  syncBuiltinESMExports();
  const attempt = t.mock.fn(failingWith('busy', 'busy', 'busy'));
  const result = retry(attempt, { isTransient, pauseMs: exponentialBackoff(100, 300) });
  const attemptsAfter = async (ms: number): Promise<number> => {
    t.mock.timers.tick(ms);
    await new Promise(setImmediate);
    return attempt.mock.callCount();
  };
  assert.deepEqual(await Array.fromAsync([0, 99, 1, 199, 1, 299, 1], attemptsAfter), [1, 1, 2, 2, 3, 3, 4]);
  assert.equal(await result, 'done');
});
