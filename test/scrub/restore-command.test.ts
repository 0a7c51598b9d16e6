import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { restoreCommand } from '../../src/backup/restore/restore-command.ts';
import { quoteForShell } from '../../src/base/text/printable.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

test('the restore command names the settings file, if the server has one', async (t) => {
  const folder = await temporaryFolder();
  t.after(() => folder.remove());
  const file = join(folder.path, 'lockholm.yaml');
  t.mock.property(process, 'env', { ...process.env, LOCKHOLM_CONFIG: file });
  const settings = { data: '/srv/data', backup: '/mnt/backup' };
  const command = 'lockholm backup restore /mnt/backup --data /srv/data-restored';
  assert.equal(restoreCommand(settings), command);
  await writeFile(file, '');
  assert.equal(restoreCommand(settings), `${command} --config ${quoteForShell(file)}`);
});

test('the restore command names the seal, unless a configuration file or a key host supplies it', () => {
  const settings = { data: '/srv/data', backup: '/mnt/backup', seal: '/mnt/seal', keyHost: null };
  const config = '/etc/lockholm.yaml';
  assert.match(restoreCommand(settings), / --seal \/mnt\/seal$/);
  assert.match(
    restoreCommand({ ...settings, seal: '/srv/data/seal' }, { config }),
    /--seal \/srv\/data\/seal$/,
  );
  assert.doesNotMatch(restoreCommand(settings, { config }), /--seal/);
  assert.doesNotMatch(restoreCommand({ ...settings, keyHost: { host: 'keys', port: 1 } }), /--seal/);
});
