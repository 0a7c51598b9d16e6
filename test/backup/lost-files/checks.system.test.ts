/** The checks that notice a loss while the server runs, and the files that a server does not need. */
import assert from 'node:assert/strict';
import { globSync, readFileSync, renameSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { tableRows } from '../../support/documents.ts';
import { follow, runPrinted } from '../../support/printed-commands.ts';
import { copyFiles } from './site.ts';
import { damages, data, reports, reportsNothing, site, starts, TABLE, terminal } from './table.ts';

test('a seal that is lost while the server runs fails the check', async () => {
  await site.reset();
  await starts();
  damages.deleted('../seal/seal');
  assert.match((await site.run('status --check')).stderr, /SealFileUnusable/);
  await reports('SealFileUnusable');
  copyFiles(join(site.cwd, 'safe/seal'), join(data, '../seal'));
  await reportsNothing();
});

test('after a rotation, the check fails until the recovery folder has the new seal', async () => {
  await site.reset();
  await starts();
  const [safe, seal] = [join(site.cwd, 'safe'), join(data, '../seal/seal')];
  renameSync(safe, `${safe}-away`);
  assert.equal((await site.run('seal rotate --yes --save-to beside')).code, 3);
  await reports('SealNotSaved');
  const { stdout } = await site.run('status --check');
  renameSync(`${safe}-away`, safe);
  await follow(stdout, 'seal save', terminal);
  assert.deepEqual(readFileSync(join(safe, 'seal')), readFileSync(seal));
  renameSync(safe, `${safe}-away`);
  await reportsNothing();
  renameSync(`${safe}-away`, safe);
});

test('a file that the next start needs fails the check as soon as it is gone', async () => {
  await site.reset();
  await starts();
  renameSync(join(data, 'node'), join(site.cwd, 'node'));
  assert.match((await site.run('status --check')).output, /DataFileMissing.*\/node\. /);
  renameSync(join(site.cwd, 'node'), join(data, 'node'));
  await reportsNothing();
});

test('an outdated recovery folder fails the check, but one in its safe does not', async () => {
  await site.reset();
  await starts();
  const safe = join(site.cwd, 'safe');
  for (const name of ['seal', 'lockholm.yaml']) {
    truncateSync(join(safe, name));
    const { stdout, stderr } = await site.run('status --check');
    assert.match(stderr, /RecoveryFolderOutdated/);
    await reports('RecoveryFolderOutdated');
    renameSync(safe, `${safe}-away`);
    await reportsNothing();
    renameSync(`${safe}-away`, safe);
    const [, command = ''] = /Run: (.*)/.exec(stdout) ?? assert.fail(stdout);
    assert.equal((await runPrinted(command, terminal)).code, 0, command);
  }
  await reportsNothing();
});

test('a failed drill fails the check until a drill passes', async () => {
  await site.reset();
  await starts();
  assert.equal((await site.run('seal create other-seal')).code, 0);
  assert.equal((await site.run('backup drill --seal other-seal')).code, 1);
  const { stdout, stderr } = await site.run('status --check');
  assert.match(stderr, /DrillFailed/);
  await reports('DrillFailed');
  await follow(stdout, 'backup drill', terminal);
  await reportsNothing();
});

const PROFILE = ['credentials', 'config', 'trust-nothing.pem'];

test('a server needs neither seal.generation-N nor a client profile, and does not create them again', async () => {
  await site.reset();
  await starts();
  const rotated = await site.run('seal rotate --yes');
  assert.equal(rotated.code, 0, rotated.output);
  await site.stop();
  damages.deleted('config');
  await starts();
  await site.readAll();
  // `init` has moved `credentials` into the recovery folder, and a server with TLS has no `trust-nothing.pem`.
  assert.deepEqual(globSync([...PROFILE, '../seal/seal.generation-*'], { cwd: data }), []);
});

test('the tests cover every file of the reference, except those of HSMs', () => {
  // This server has no HSM. See test/cloudhsm/losses.
  const ofHsms = ['hsm-backups', 'hsm', 'hsm-marks', 'spare-images'];
  const others = [...ofHsms, 'seal.generation-N', ...PROFILE];
  for (const file of Object.keys(TABLE)) {
    const source = readFileSync(join(import.meta.dirname, `${file}.system.test.ts`), 'utf8');
    assert.ok(source.includes(`\ntestRows('${file}');`), `no test file runs the rows of ${file}`);
  }
  const covered = Object.values(TABLE)
    .flat()
    .map(([pattern]) => pattern.replace(/^\.\.\/seal\/|\*$/, ''));
  for (const [paths = ''] of tableRows('docs/reference/server.md', 'Path'))
    for (const [, name = ''] of paths.matchAll(/`([^`/]+)\/?`/g))
      assert.ok([...covered, ...others].includes(name), name);
});
