import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Backoff } from '../../../src/base/processes/backoff.ts';

const options = { firstMs: 50, capMs: 300, stableMs: 1_000 };

test('the first restart is immediate, and delays after quick exits grow up to a limit', () => {
  const backoff = new Backoff(options);
  assert.deepEqual(
    [5, 5, 5, 5, 5, 5].map((lived) => backoff.next(lived)),
    [0, 50, 100, 200, 300, 300],
  );
});

test('a child that ran long enough is restarted immediately', () => {
  const backoff = new Backoff(options);
  for (let death = 0; death < 5; death += 1) backoff.next(1);
  assert.equal(backoff.next(1_000), 0);
  assert.equal(backoff.next(999), 50);
});
