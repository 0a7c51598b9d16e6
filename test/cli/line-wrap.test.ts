import assert from 'node:assert/strict';
import { test } from 'node:test';
import { wrapLines } from '../../src/base/text/line-wrap.ts';

test('text wraps at spaces, or at the line width if there are none', () => {
  assert.deepEqual(wrapLines('who could read it', 9), ['who could', 'read it']);
  assert.deepEqual(wrapLines('abcdefgh ij', 3), ['abc', 'def', 'gh', 'ij']);
  assert.deepEqual(wrapLines('fits', 4), ['fits']);
  assert.deepEqual(wrapLines('', 4), ['']);
});
