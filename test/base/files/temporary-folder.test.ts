/** The choice of the folder for temporary files. */

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { findTemporaryFolder } from '../../../src/base/files/temporary-folder.ts';
import { temporaryFolder } from '../../platform/audit/sample.ts';
import { failingWith, replaceBuiltin } from '../../support/replace-builtin.ts';

test('TMPDIR is used if it is a writable folder', async (t) => {
  const TMPDIR = await temporaryFolder(t);
  t.mock.property(process, 'env', { TMPDIR });
  assert.equal(findTemporaryFolder(), TMPDIR);
});

test('without a writable folder, the operator is asked to set TMPDIR', (t) => {
  t.mock.property(process, 'env', {});
  using _ = replaceBuiltin(fs, 'accessSync', failingWith('EROFS'));
  assert.throws(() => findTemporaryFolder(), /Neither \/tmp nor \/dev\/shm is writable, so set TMPDIR/);
});
