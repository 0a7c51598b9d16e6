import assert from 'node:assert/strict';
import { chownSync, statSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { findSettingsFile } from '../../../src/cli/settings-file.ts';
import { temporaryFolder } from '../operator/node.ts';

const FILE = 'lockholm.yaml';

test('another user’s ./lockholm.yaml is read only if it is named', async (t) => {
  const folder = await temporaryFolder();
  const before = process.cwd();
  t.after(() => {
    process.chdir(before);
    return folder.remove();
  });
  process.chdir(folder.path);
  delete process.env.LOCKHOLM_CONFIG;
  writeFileSync(FILE, '');
  assert.equal(findSettingsFile(undefined), FILE);
  // Only root can give a file away, so other users change their apparent id.
  const { uid } = statSync(FILE);
  if (uid === 0) chownSync(FILE, 1, 1);
  else t.mock.method(process as { getuid(): number }, 'getuid', () => uid + 1);
  assert.equal(findSettingsFile(undefined), undefined);
  assert.equal(findSettingsFile(FILE), FILE);
});
