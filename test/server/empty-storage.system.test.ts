/** A server whose database was lost must not start as a new server. */
import assert from 'node:assert/strict';
import { copyFileSync, existsSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { initBucketRepository } from '../../src/backup/repository/bucket.ts';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import { parsePostgresUrl } from '../../src/platform/database/postgres/address.ts';
import { isNewDatabase, openPostgresStore } from '../../src/platform/database/postgres/index.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { STORE_SIZE, startNodes } from '../support/nodes.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
after(() => postgres.destroy());
const folder = await temporaryFolder();
after(() => folder.remove());
const path = (name: string): string => join(folder.path, name);

/** Returns the message with which a start is refused. */
const refusalOf = (data: string, ...args: string[]): Promise<string> =>
  startProcess({ data, args }).then(
    (server) => server.stop().then(() => assert.fail('It has started as a new server.')),
    (error: Error) => error.message,
  );

/** Runs the restore command in a refusal, and returns the data folder that it has filled. */
async function runPrinted(refusal: string, env = {}): Promise<string> {
  const words = (/`lockholm (backup restore [^`]+)`/.exec(refusal)?.[1] ?? assert.fail(refusal)).split(' ');
  const { code, stderr } = await lockholm(
    words.map((word) => word.replace(/^'(.*)'$/, '$1')),
    { env },
  );
  assert.equal(code, 0, stderr);
  return words[words.indexOf('--data') + 1] ?? '';
}

test('after the loss of the database, a start is refused, and the printed command restores it', async (t) => {
  const backup = ['--backup', path('repository')];
  await initRepository(path('repository'), 'repository');
  // New nodes start together, although the first may write a recovery point before the last has checked.
  const cluster = await startNodes(await postgres.createDatabase(), 2, { args: backup });
  t.after(() => cluster.stop());
  const used = await cluster.add({ data: path('used') });
  const { AccountId: kept } = await callOperator(used.data, 'CreateAccount', { Name: 'kept' });
  // This node does not lead, so its drill waits for another node's recovery point.
  const drill = await lockholm([
    'backup',
    'drill',
    '--data',
    used.data,
    '--seal',
    cluster.seal,
    ...backup,
    '--json',
  ]);
  assert.deepEqual([drill.code, JSON.parse(drill.stdout).Outdated], [0, undefined], drill.stderr);
  await Promise.all(cluster.nodes.map((node) => node.stop()));

  const url = await postgres.createDatabase();
  const address = parsePostgresUrl(url);
  const node = ['--store', url, STORE_SIZE, '--seal', cluster.seal];
  assert.match(await refusalOf(path('used'), ...node), /is empty, but this node has used another/);
  const refusal = await refusalOf(path('fresh'), ...node, ...backup);
  assert.match(refusal, /is empty, but the backup repository \S+ has recovery points/);
  assert.ok(!refusal.includes(address.password()));
  assert.ok(await isNewDatabase(address));

  renameSync(path('repository'), path('unmounted'));
  assert.match(await refusalOf(path('fresh'), ...node, ...backup), /repository.json is missing/);
  renameSync(path('unmounted'), path('repository'));

  // A restore that fails leaves a schema without data.
  await (await openPostgresStore(address)).close();
  assert.match(await refusalOf(path('fresh'), ...node, ...backup), /has recovery points/);

  assert.match(refusal, /LOCKHOLM_STORE_PASSWORD_FILE/);
  writeFileSync(path('password'), address.password());
  const data = await runPrinted(refusal, { LOCKHOLM_STORE_PASSWORD_FILE: path('password') });
  const restored = await startProcess({ data, args: [...node, ...backup] });
  t.after(() => restored.stop());
  const { Accounts } = await callOperator(data, 'ListAccounts', {});
  assert.ok(Accounts.some(({ AccountId }) => AccountId === kept));
  await restored.stop();

  // A single server on a new machine has no record of who has used its seal.
  copyFileSync(cluster.seal, path('seal'));
  const single = await refusalOf(path('single'), '--seal', path('seal'), ...backup);
  assert.ok(!existsSync(path('single/lockholm.db')));
  assert.ok(existsSync(await runPrinted(single)));

  // A seal that the refused start has created must not take the place of the old server's.
  const withoutSeal = await refusalOf(path('unsealed'), '--seal', path('lost-seal'), ...backup);
  assert.ok(!existsSync(path('lost-seal')));
  copyFileSync(cluster.seal, path('lost-seal'));
  assert.ok(existsSync(await runPrinted(withoutSeal)));
  assert.ok(existsSync(path('seal')));
});

test('a repository in a bucket is examined without the seal', async (t) => {
  const store = await startLockholmStore();
  t.after(() => store.stop());
  const bucket = store.newPrefix();
  const client = new BucketClient(bucket);
  t.after(() => client.close());
  await initBucketRepository(client, 'repository');
  const backup = ['--backup', bucket.url, ...bucketFlags('backup', bucket)];
  const first = await startProcess({ data: path('first'), args: backup });
  await first.stop();
  copyFileSync(path('first/seal'), path('first-seal'));
  const refusal = await refusalOf(path('second'), '--seal', path('first-seal'), ...backup);
  assert.ok(existsSync(await runPrinted(refusal)));
});
