import assert from 'node:assert/strict';
import { chownSync, mkdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { findSettingsFile } from '../../src/cli/installation/settings-file.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

// Own process: it changes the environment.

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

test('a ./lockholm.yaml that a server’s API process could have written is read only if it is named', async (t) => {
  const folder = await temporaryFolder();
  const before = process.cwd();
  t.after(() => {
    process.chdir(before);
    return folder.remove();
  });
  const path = (...names: readonly string[]) => join(folder.path, ...names);
  const findIn = (name: string, env = {}) => {
    mkdirSync(path(name), { recursive: true });
    process.chdir(path(name));
    writeFileSync(FILE, 'seal-command: evil');
    return findSettingsFile(undefined, env);
  };
  const refusal = /an attacker could have put it there/;

  const container = { LOCKHOLM_DATA: path('volume'), LOCKHOLM_SEAL: path('seal') };
  assert.throws(() => findIn('volume', container), refusal);
  assert.equal(findSettingsFile(FILE, container), FILE);
  assert.equal(findIn('volume', { LOCKHOLM_DATA: path('volume') }), FILE);

  mkdirSync(path('server'));
  writeFileSync(path('server', FILE), 'seal: seal/seal\nbackup: backup\non-demand-backups: ../snapshots');
  for (const name of ['server/data', 'server/backup/points']) assert.throws(() => findIn(name), refusal);
  assert.equal(findIn('server/other'), FILE);

  mkdirSync(path('config', 'lockholm'), { recursive: true });
  symlinkSync(path('server', FILE), path('config', 'lockholm', FILE));
  t.mock.property(process, 'env', { XDG_CONFIG_HOME: path('config') });
  assert.throws(() => findIn('snapshots'), refusal);
  writeFileSync(path('server', FILE), 'seal: seal/seal\non-demand-backups: ../on-demand');
  assert.throws(() => findIn('on-demand'), refusal);
});
