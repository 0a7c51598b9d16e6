/** `lockholm serve --check`, run by root for a server that has its own user. */
import assert from 'node:assert/strict';
import { chmodSync, chownSync, mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { findStartProblems } from '../../../src/server/supervisor/check.ts';
import { loadSettings } from '../../../src/settings/settings.ts';

const NOBODY = 65_534;

test('a file that only root can read is a problem', {
  skip: process.getuid?.() !== 0 && 'only root can create files for another user',
}, async () => {
  // Another user may be unable to enter the folder in TMPDIR.
  using folder = mkdtempDisposableSync('/tmp/lockholm-check-');
  const data = join(folder.path, 'data');
  const key = join(folder.path, 'key');
  chmodSync(folder.path, 0o755);
  mkdirSync(data);
  chownSync(data, NOBODY, NOBODY);
  writeFileSync(key, '', { mode: 0o600 });
  const env = { LOCKHOLM_MACHINES: `[{kind: hsm-host, address: hsm.example.com:2220, key: ${key}}]` };
  const settings = loadSettings({ flags: { data }, env, cwd: folder.path });
  assert.match((await findStartProblems(settings)).join(), /user cannot read .*\/key\..*chown 65534/);
  chownSync(key, NOBODY, NOBODY);
  // The file is empty, which is now the only problem.
  assert.match((await findStartProblems(settings)).join('\n'), /^\S+ is damaged.*$/);
});
