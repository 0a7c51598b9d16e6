/** A scrub with the wrong disk mounted at the path of the backup repository. */
import assert from 'node:assert/strict';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { newBackupId } from '../../src/backup/repository/backup-id.ts';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { scrub } from './estate.ts';

const folder = await temporaryFolder();
after(() => folder.remove());
const path = (name: string) => join(folder.path, name);
const start = (name: string) => startServer({ data: path(`${name}-data`), args: ['--backup', path(name)] });

test('a scrub fails if the repository is another server’s', async (t) => {
  for (const name of ['own', 'other']) {
    await initRepository(path(name), newBackupId(Date.now()));
    const server = await start(name);
    const { code, stderr } = await scrub(server.data).finally(() => server.stop());
    assert.equal(code, 0, stderr);
  }
  renameSync(path('own'), path('away'));
  renameSync(path('other'), path('own'));
  const server = await start('own');
  t.after(() => server.stop());
  const { code, stderr } = await scrub(server.data);
  assert.equal(code, 1);
  assert.match(stderr, /not the one that this server backs up to/);
});
