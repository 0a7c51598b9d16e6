/** A rollback in the server's own repository, as the operator sees it. */

import assert from 'node:assert/strict';
import { cp, readdir, readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { goBack } from './histories.ts';
import { startSite } from './site.ts';

const PULL_SCRIPT = new URL('../../packaging/lockholm-pull.sh', import.meta.url);

test('a rollback stops the old server, and keeps its last state until the operator deletes that', async () => {
  await using site = await startSite();
  const { kms, s3, path } = site;
  const run = async (...words: string[]) => {
    const { code, stdout, stderr } = await lockholm([...words, '--data', path('data')]);
    assert.equal(code, 0, stderr);
    return stdout;
  };
  const { KeyId } = (await kms('CreateKey')).KeyMetadata;
  const before = await site.saved();
  succeeded(await s3('PUT', '/files/later', { body: 'only in the abandoned history' }));
  await site.saved();
  await site.server().stop();
  await cp(path('data'), path('old'), { recursive: true, filter: (name) => !name.endsWith('.sock') });
  await site.use('data');
  await goBack(site, before);
  assert.equal((await s3('GET', '/files/later')).status, 404);
  await assert.rejects(site.start('old'), /Another server has replaced it/);

  await site.operator('PruneBackup');
  const [, time = '', id = ''] =
    /--at (\S+)\n.*lockholm backup delete (\S+) --yes/.exec(await run('status')) ?? [];
  assert.match(await run('backup', 'list'), new RegExp(`${id} +abandoned`));
  assert.ok((await run('custody', 'report', KeyId, '--json')).includes(id));
  await assert.rejects(site.operator('DeleteBackup', { BackupId: id, Gone: true }), /Leave out --gone/);

  // An off-site backup has the history too.
  const parts = /^parts=\((.*)\)$/m.exec(await readFile(PULL_SCRIPT, 'utf8'))?.[1]?.split(/[ ']+/) ?? [];
  assert.deepEqual(new Set(await readdir(path('repo'))).difference(new Set(parts)), new Set(['partial']));

  await goBack(site, Date.parse(time));
  assert.equal(succeeded(await s3('GET', '/files/later')), 'only in the abandoned history');
  assert.match(await run('backup', 'delete', id, '--yes'), /no longer keeps/);
  await assert.rejects(site.restore('gone', Date.parse(time)), /has no recovery point up to/);
});
