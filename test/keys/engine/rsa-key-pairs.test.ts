import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RsaKeyPairPool } from '../../../src/keys/engine/algorithms/rsa/key-pair-pool.ts';
import { waitFor } from '../../support/polling.ts';

test('the pool pregenerates the configured number of key pairs, and returns each only once', async () => {
  const pairs = new RsaKeyPairPool(new Map([[512, 2]]));
  const filled = async () => {
    await waitFor('two key pairs', () => pairs.count(512) >= 2);
  };
  pairs.prepare(0);
  await filled();
  const taken = [await pairs.take(512), await pairs.take(512)];
  assert.equal(pairs.count(512), 0);
  taken.push(await pairs.take(512));
  await filled();
  taken.push(await pairs.take(512));
  assert.equal(new Set(taken.map((der) => der.toString('hex'))).size, 4);
  assert.equal(pairs.count(512), 1);
});
