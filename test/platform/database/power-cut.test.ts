import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { replaceFileDurably, syncFile, syncFolderNow } from '../../../src/base/files/durable-file.ts';
import { createVolatileFolder } from '../../support/power-cut.ts';

test('a name survives a power cut only after a sync of its folder, and content after a sync of its file', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  writeFileSync(join(folder, 'file'), 'text');
  assert.deepEqual(readdirSync(cutPower()), []);
  syncFolderNow(folder);
  assert.equal(readFileSync(join(cutPower(), 'file'), 'utf8'), '');
  await syncFile(join(folder, 'file'));
  assert.equal(readFileSync(join(cutPower(), 'file'), 'utf8'), 'text');
});

test('a file that was replaced durably survives a power cut', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  for (const text of ['old', 'new']) {
    await replaceFileDurably(join(folder, 'file'), text, 0o600);
    assert.equal(readFileSync(join(cutPower(), 'file'), 'utf8'), text);
  }
});
