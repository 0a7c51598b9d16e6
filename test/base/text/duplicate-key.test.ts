import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findDuplicateKey } from '../../../src/base/text/duplicate-key.ts';
import { rounds, seeded } from '../../support/random.ts';

test('a duplicate key is found at any depth, however it is escaped', () => {
  for (const [json, key] of [
    ['{"a":1,"a":2}', 'a'],
    ['{"a":1,"\\u0061":2}', 'a'],
    ['[{"x":{"b":[],"c":{},"b":1}}]', 'b'],
    ['{"a":{"a":1},"a":1}', 'a'],
    ['{"":1,"":2}', ''],
    ['{"\\"":1, "\\"" : 2}', '"'],
    ['{"__proto__":1,"__proto__":2}', '__proto__'],
  ] as const)
    assert.equal(findDuplicateKey(json), key, json);
});

test('equal keys in different objects, and equal values, are not duplicates', () => {
  for (const json of [
    '{"a":{"a":"a"},"b":"a"}',
    '[{"a":1},{"a":1},"a","a"]',
    '{"a":"{\\"a\\":1,\\"a\\":2}"}',
    '{"a\\\\":1,"a":2}',
    '{"a":"\\\\","b":"x:,}"}',
    '"a"',
    '1',
  ])
    assert.equal(findDuplicateKey(json), undefined, json);
});

test('JSON.stringify output has no duplicate key, and an inserted one is found', () => {
  const random = seeded('repeated keys');
  const value = (depth: number): unknown => {
    const kind = depth === 0 ? random.below(2) : random.below(4);
    if (kind === 0) return random.pick(['{"', '":', ',\\', 'a', '\u2028', ']}']);
    if (kind === 1) return random.below(10);
    const items = Array.from({ length: random.below(4) }, () => value(depth - 1));
    return kind === 2 ? items : Object.fromEntries(items.map((item, i) => [`k"${i}\\`, item]));
  };
  for (let round = 0; round < rounds(500); round++) {
    const inner = JSON.stringify(value(4));
    assert.equal(findDuplicateKey(`{"a":${inner},"b":${inner}}`), undefined, inner);
    assert.equal(findDuplicateKey(`[{"z":${inner},"y":${inner},"z":0}]`), 'z', inner);
  }
});
