/** Measures the heap, because a cache is only as bounded as its estimates are true. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MIB, memoize } from '../../../src/base/lru-cache.ts';
import { compile } from '../../../src/platform/auth/permissions.ts';
import { compiledSize } from '../../../src/policy/compiled-size.ts';

// Own process: it sets a flag of V8, and measures the heap.

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

/** Returns the bytes that the result of `create` keeps alive. */
function retainedBy(create: () => unknown): number {
  collectGarbage();
  const before = process.memoryUsage().heapUsed;
  const result = create();
  collectGarbage();
  const after = process.memoryUsage().heapUsed;
  assert.ok(result);
  return after - before;
}

const statement = { Effect: 'Allow', Principal: '*', Action: 'kms:*', Resource: '*' };
const many = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i));
const hostile = {
  resources: { ...statement, Resource: many(2000, () => 'arn:*:*:*:*:*') },
  'ARN conditions': { ...statement, Condition: { ArnLike: { 'aws:SourceArn': many(7000, () => '*') } } },
  'condition keys': {
    ...statement,
    Condition: { ArnLike: Object.fromEntries(many(2000, (i) => [`a:${i}`, '*'])) },
  },
  variables: { ...statement, Condition: { StringLike: { 'aws:userid': `*\${a}`.repeat(5000) } } },
  wildcards: { ...statement, Resource: `arn:aws:kms:*:*:${'a*b?'.repeat(7000)}` },
  statements: many(400, () => statement),
};

for (const [name, Statement] of Object.entries(hostile))
  test(`a policy full of ${name} takes no more memory than caches count for it`, () => {
    const text = JSON.stringify({ Version: '2012-10-17', Statement });
    const bytes = retainedBy(() => many(5, () => compile(text, 'policy', 'key'))) / 5;
    assert.ok(bytes <= compiledSize({ text }), `${bytes} bytes`);
  });

// In V8 a substring refers to its source, which may be a large request. The cache relies on Map to copy its
// keys.
test('a cached substring does not keep its source alive', () => {
  const cached = memoize(MIB, (text) => text);
  const bytes = retainedBy(() => {
    for (let i = 0; i < 500; i += 1) cached(Buffer.alloc(50_000, `${i} `).toString().slice(0, 40));
    return cached;
  });
  assert.ok(bytes < MIB, `${bytes} bytes`);
});
