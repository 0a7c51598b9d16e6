import assert from 'node:assert/strict';
import { test } from 'node:test';
import { takeRandom } from '../../../src/base/crypto/random-pool.ts';

test('random bytes are never returned twice or overwritten later', () => {
  const taken = Array.from({ length: 1000 }, (_, i) => takeRandom(16 + (i % 3) * 8));
  const shown = taken.map((bytes) => bytes.toString('hex'));
  assert.equal(new Set(shown.map((text) => text.slice(0, 32))).size, taken.length);
  assert.deepEqual(
    taken.map((bytes) => bytes.length),
    taken.map((_, i) => 16 + (i % 3) * 8),
  );
  takeRandom(100);
  assert.deepEqual(
    taken.map((bytes) => bytes.toString('hex')),
    shown,
  );
});
