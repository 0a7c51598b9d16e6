import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LruCache, MIB, smallValue } from '../../src/base/lru-cache.ts';

describe('an LRU cache', () => {
  it('keeps used entries, evicts unused ones, and stays within its capacity', () => {
    const recent = new LruCache<number>({ entries: 20, bytes: MIB, sizeOf: smallValue });
    recent.set('used', 0);
    for (let i = 0; i < 100; i++) {
      recent.set(`once-${i}`, i);
      assert.equal(recent.get('used'), 0);
      assert.ok(recent.size <= 20);
    }
    const held = Array.from({ length: 100 }, (_, i) => recent.get(`once-${i}`));
    assert.ok(held.filter((value) => value !== undefined).length < 20);
    assert.equal(recent.get('once-99'), 99);
    recent.delete('used');
    assert.equal(recent.get('used'), undefined);
    recent.clear();
    assert.deepEqual([recent.get('once-99'), recent.size], [undefined, 0]);
  });

  it('stays within its size with overwritten, deleted and oversized entries', () => {
    const recent = new LruCache<string>({ bytes: 100 * MIB, sizeOf: ({ length }) => length * MIB });
    let seed = 7;
    const held = () => Array.from({ length: 50 }, (_, i) => recent.get(`k${i}`)?.length ?? 0);
    for (let step = 0; step < 5000; step += 1) {
      seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
      const key = `k${seed % 50}`;
      if (seed % 7 === 0) recent.delete(key);
      else recent.set(key, 'x'.repeat((seed >>> 8) % 30));
      if (step % 50 === 0) assert.ok(held().reduce((sum, length) => sum + length, 0) <= 100);
    }
    for (let i = 0; i < 3; i += 1) recent.set('k0', 'x'.repeat(10));
    recent.set('k1', 'x'.repeat(39));
    assert.deepEqual(
      [recent.get('k0')?.length, recent.get('k1')?.length],
      [10, 39],
      'what is set again counts once',
    );
    recent.set('large', 'x'.repeat(500));
    assert.equal(recent.get('large')?.length, 500);
  });

  it('deletes all matching entries', () => {
    const recent = new LruCache<number>({ entries: 8, bytes: MIB, sizeOf: smallValue });
    for (let i = 0; i < 8; i += 1) recent.set(`${i}`, i);
    recent.deleteWhere((value) => value % 2 === 0);
    for (let i = 0; i < 8; i += 1) assert.notEqual((recent.get(`${i}`) ?? 1) % 2, 0);
    assert.ok(recent.size > 0);
  });
});

it('an LRU cache counts keys as well as values', () => {
  const recent = new LruCache<true>({ bytes: MIB, sizeOf: smallValue });
  for (let i = 0; i < 500; i += 1) recent.set(`${i}`.padEnd(10_000), true);
  assert.ok(recent.size <= 52);
});
