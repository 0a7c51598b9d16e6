import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodedSize, PAGE_BYTES, takePage } from '../../../src/base/aws/paging.ts';
import { writeXml } from '../../../src/platform/api/rest-xml/xml.ts';

test('a page ends by count or by bytes, and always has an item', () => {
  const lengthsOf = (size: number, limit: number) => {
    const { items, next } = takePage(Array(10).fill('x'.repeat(size)), limit, (_, count) => `after ${count}`);
    return [items.length, next];
  };
  assert.deepEqual(lengthsOf(1, 10), [10, undefined]);
  assert.deepEqual(lengthsOf(1, 7), [7, 'after 7']);
  assert.deepEqual(lengthsOf(PAGE_BYTES / 4, 10), [4, 'after 4']);
  assert.deepEqual(lengthsOf(2 * PAGE_BYTES, 10), [1, 'after 1']);
});

test('the estimate of a size covers escapes', () => {
  for (const character of ['a', '"', '&', '\\', '\u0001', '€', '😀']) {
    const text = character.repeat(1000);
    for (const encoded of [JSON.stringify({ text }), writeXml('a', { text }).split('?>')[1] ?? ''])
      assert.ok(encodedSize({ text }) >= Buffer.byteLength(encoded), character);
  }
});
