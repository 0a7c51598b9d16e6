import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { canonicalContext } from '../../../src/base/aws/encryption-context.ts';

test('an absent context equals an empty one', () => {
  assert.deepEqual(canonicalContext(undefined), canonicalContext({}));
  assert.equal(canonicalContext({}).toString('hex'), '00000000');
});

test('pairs are sorted by key bytes, and each string is length-prefixed', () => {
  assert.equal(
    canonicalContext({ b: 'é', a: '' }).toString('hex'),
    '00000002' + '00000001' + '61' + '00000000' + '00000001' + '62' + '00000002' + 'c3a9',
  );
  // In the order of UTF-16 code units U+1F600 would precede U+FF5E. In the order of bytes it follows.
  const [first] = ['\u{FF5E}', '\u{1F600}'];
  const bytes = canonicalContext({ '\u{1F600}': '', [first ?? '']: '' });
  assert.equal(bytes.subarray(8, 11).toString(), first);
});

test('equal bytes mean equal contexts, and the order of pairs does not matter', async () => {
  const context = fc.dictionary(fc.string({ unit: 'grapheme' }), fc.string({ unit: 'grapheme' }), {
    maxKeys: 5,
  });
  await fc.assert(
    fc.property(context, context, (a, b) => {
      const reversed = Object.fromEntries(Object.entries(a).reverse());
      assert.deepEqual(canonicalContext(reversed), canonicalContext(a));
      const same = canonicalContext(a).equals(canonicalContext(b));
      const entries = (each: object) => JSON.stringify(Object.entries(each).sort());
      assert.equal(same, entries(a) === entries(b));
    }),
    { seed: 1, numRuns: 300 },
  );
});
