/** Whatever begins a new chain of backups, the last image of lost HSMs is carried over, or named and kept. */
import assert from 'node:assert/strict';
import { readdirSync, truncateSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { type TestContext, test } from 'node:test';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { awaitRotation } from '../../seal-rotation/commands.ts';
import { bucketFlags, startLockholmStore } from '../../support/buckets.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { waitFor } from '../../support/polling.ts';
import { printedCommand } from '../../support/printed-commands.ts';
import { losses, recover, takeSnapshot } from './losses.ts';
import { type Place, Site } from './site.ts';

await fileNeedsOneServer('replaces folders of the server; ../../backup/last-copies.system.test.ts has nodes');

const HOST = 'the operator’s host';

async function start(t: TestContext, place: Place, hasBackup: boolean): Promise<Site> {
  const site = await Site.start(place, hasBackup);
  t.after(() => site.stop());
  t.after(() => t.passed || t.diagnostic(site.serverLog));
  return site;
}

/** Creates a repository, and restarts a server that has no `--backup` with it. */
async function moveTo(site: Site, repository: string, flags: readonly string[] = []): Promise<void> {
  await site.stopServer();
  await site.succeed(`lockholm backup init ${repository} ${flags.join(' ')}`);
  const settings = flags.map((word, i) => (i % 2 === 0 ? `${word.slice(2)}: ` : `${word}\n`)).join('');
  await writeFile(
    site.path('server.yaml'),
    `hsm-allow-list: [127.0.0.1]\nbackup: ${repository}\n${settings}`,
  );
  await site.startServer();
}

const leftBehind = (site: Site) =>
  waitFor('the problem', async () => {
    const { code, output } = await site.operate('status --check');
    return code === 1 && output.includes('LastCopyLeftBehind') && output;
  });

async function operate(site: Site, words: string, code = 0): Promise<string> {
  const run = await site.operate(words);
  assert.equal(run.code, code, `${words}\n${run.output}`);
  return run.output;
}

const drill = (site: Site) => site.operate('backup drill --config server.yaml --seal private/seal');

test('with a bucket, a rotation names the keys of a lost host, and they outlast it and pruning', async (t) => {
  const site = await start(t, HOST, false);
  const store = await startLockholmStore();
  t.after(() => store.stop());
  const bucket = store.newPrefix();
  await moveTo(site, bucket.url, bucketFlags('backup', bucket));
  await site.awaitHsms('the HSMs', ({ State }) => State === 'ACTIVE');
  const key = await site.createKey();
  // Working HSMs send their image again.
  await operate(site, 'seal rotate --yes');
  await site.awaitHsms('the HSMs', ({ State }) => State === 'ACTIVE');
  const newer = await site.createKey();
  await operate(site, 'backup prune --now --yes');

  await losses['the machine is destroyed'](site);
  for (const flags of ['--yes', '--yes --stolen'])
    assert.match(
      await operate(site, `seal rotate ${flags}`, 1),
      new RegExp(`${site.clusterId}.*--leave-last-copies`, 's'),
    );
  await awaitRotation(site.path('server'), 2);

  await operate(site, 'seal rotate --yes --leave-last-copies');
  const status = await leftBehind(site);
  assert.doesNotMatch(status, /all in its backup/);
  assert.match(
    await operate(site, 'backup prune --now --yes --allow-incomplete', 1),
    new RegExp(site.clusterId),
  );
  assert.match((await drill(site)).output, /The drill failed/);
  const restore = await site.run('lockholm key-store restore vault');
  assert.match(restore.output, /earlier seal/);
  assert.doesNotMatch(restore.output, /key delete/);

  await site.succeed(printedCommand(status, 'carry-over'));
  await operate(site, 'backup prune --now --yes');
  assert.match((await drill(site)).output, /The drill passed/);
  await recover(site);
  assert.deepEqual([await site.decrypts(key), await site.decrypts(newer)], [true, true]);
});

test('after a move, reverted HSMs do not pass for the backup, and the former repository is not deleted', async (t) => {
  const site = await start(t, HOST, false);
  await moveTo(site, site.path('first'));
  await takeSnapshot(site);
  const key = await site.createKey();
  await losses['the machine is reverted'](site);
  await moveTo(site, site.path('second'));
  await site.awaitHsms('the HSMs', ({ StateCode }) => StateCode === 'LOCKED');
  await site.run('lockholm key-store unlock vault');
  await operate(site, 'backup prune --now --yes');
  const status = await leftBehind(site);
  assert.ok(!readdirSync(site.path('second')).includes('clusters'));
  const { Backups } = await callOperator(site.path('server'), 'ListBackups', {});
  const first = Backups.find(({ Path }) => Path === site.path('first'))?.BackupId;
  assert.match(
    await operate(site, `backup delete ${first} --yes`, 1),
    new RegExp(`not deleted.*${site.clusterId}`),
  );

  // A repository that lacks the image changes nothing.
  await site.succeed('lockholm backup init empty');
  await operate(site, 'backup carry-over empty second', 3);
  await operate(site, 'backup carry-over first empty', 2);
  await site.succeed(printedCommand(status, 'carry-over'));
  await rm(site.path('first'), { recursive: true });
  await operate(site, 'backup prune --now --yes');
  await recover(site);
  assert.ok(await site.decrypts(key));
});

test('a promotion with a new repository names the image of a lost host, which the operator can give up', async (t) => {
  const site = await start(t, HOST, true);
  await site.createKey();
  await losses['the machine is destroyed'](site);
  await site.stopServer();
  await rm(site.path('server'), { recursive: true });
  await site.succeed('lockholm backup restore repository --data server --seal private/seal');
  await rename(site.path('repository'), site.path('former'));
  await site.succeed('lockholm backup init repository');
  await site.startServer();
  const promoted = await operate(site, 'backup promote');
  assert.match(promoted, new RegExp(`${site.clusterId}.*carry-over FORMER-REPOSITORY`));
  await leftBehind(site);

  const giveUp = printedCommand(promoted, 'mark-lost');
  assert.notEqual((await site.run(giveUp)).code, 0, 'it asks first');
  await site.succeed(`${giveUp} --yes`);
  assert.doesNotMatch((await site.operate('status')).output, /LastCopyLeftBehind/);
  assert.match(await operate(site, `backup mark-lost ${site.clusterId} --yes`, 1), /No last copy/);
});

test('in a folder, an image without a spare outlasts a rotation', async (t) => {
  const site = await start(t, 'the server', true);
  const key = await site.createKey();
  await losses['the HSMs are deleted'](site);
  await site.stopServer();
  // A file in place of the folder keeps the server from making the spare again.
  await rm(site.path('server', 'spare-images'), { recursive: true });
  await writeFile(site.path('server', 'spare-images'), '');
  await site.startServer();
  await operate(site, 'seal rotate --yes');
  await operate(site, 'backup prune --now --yes');
  await recover(site);
  assert.ok(await site.decrypts(key));
});

test('the repair of a damaged chain keeps an image that only the damaged recovery points list', async (t) => {
  const site = await start(t, HOST, true);
  await site.createKey();
  const key = await site.createKey();
  await site.stopMachine();
  await site.stopServer();
  const numberOf = (name = '') => Number.parseInt(name, 10);
  const newest = numberOf(readdirSync(site.path('repository', 'clusters')).sort().at(-1));
  for (const name of readdirSync(site.path('repository', 'points')))
    if (numberOf(name) >= newest) truncateSync(site.path('repository', 'points', name), 10);
  await rm(site.machineFolder, { recursive: true });
  await site.startHost();
  await site.startServer();
  await operate(site, 'backup prune --now --yes');
  await site.awaitHsms('the loss', ({ StateCode }) => StateCode !== 'STARTING');
  await recover(site);
  assert.ok(await site.decrypts(key));
});
