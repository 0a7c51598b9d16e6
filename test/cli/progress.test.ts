import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readableSize } from '../../src/cli/terminal/progress.ts';

test('a size has a binary unit, and one byte is singular', () => {
  assert.deepEqual([0, 1, 2, 1024].map(readableSize), ['0 bytes', '1 byte', '2 bytes', '1.0 KiB']);
});
