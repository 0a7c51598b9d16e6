/** One repository follows a server from SQLite to nodes on PostgreSQL, through their faults, and back. */

import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { initBucketRepository } from '../../src/backup/repository/bucket.ts';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { readJournal } from '../../src/cli/commands/audit/journal.ts';
import { nextSealPath } from '../../src/keys/seal/server-seal.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import { anyCaller, succeeded } from '../support/any-service.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { startFaultyProxy } from '../support/faulty-proxy.ts';
import { freeAddress } from '../support/free-address.ts';
import { createRootKey, startNodes } from '../support/nodes.ts';
import { waitFor } from '../support/polling.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { killProcesses, processesOf } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { allowOnDemandBackups, startProcess, type TestServer } from '../support/server.ts';

allowOnDemandBackups();

await requirePrograms('postgres');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-backup-nodes-'));
const path = (name: string): string => join(folder, name);
const [postgres, store] = await Promise.all([startPostgres(), startLockholmStore()]);
const url = await postgres.createDatabase();
const bucket = store.newPrefix();
const objects = ['--objects', bucket.url, ...bucketFlags('objects', bucket)];
const servers: TestServer[] = [];
after(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  await Promise.all([postgres.destroy(), store.stop()]);
  rmSync(folder, { recursive: true });
});
await initRepository(path('repo'), 'repo');

async function start(name: string, ...args: readonly string[]): Promise<TestServer> {
  const common = ['--backup', path('repo'), '--seal', path('seal')];
  const server = await startProcess({ data: path(name), args: [...common, ...args] });
  servers.push(server);
  return server;
}
const restore = (name: string, ...args: readonly string[]) =>
  lockholm(['backup', 'restore', path('repo'), '--seal', path('seal'), '--data', path(name), ...args]);
const statusOf = async ({ data }: TestServer) => (await callOperator(data, 'GetStatus', {})).Backup;
const logOf = ({ data }: TestServer) =>
  Array.fromAsync(readJournal(data), ({ envelope, body }) =>
    Buffer.concat([envelope, body]).toString('latin1'),
  );

const single = await start('single');
let credentials = await createRootKey(single.data);
const settingsOf = ({ endpoint }: TestServer) => ({
  endpoint,
  region: 'us-east-1',
  credentials,
  maxAttempts: 1,
});
const kms = (server: TestServer) => new KMS(settingsOf(server));
const s3 = (server: TestServer) => new S3({ ...settingsOf(server), forcePathStyle: true });
const Bucket = 'files';
const Plaintext = Buffer.from('kept');

/** Everything that was acknowledged, and must be in the backup. */
const checks: ((server: TestServer) => Promise<void>)[] = [];
let nodes: readonly TestServer[] = [];

async function addObjects(server: TestServer, name: string): Promise<void> {
  for (const Body of [name, name.repeat(50_000)]) {
    const Key = `${name}-${Body.length}`;
    await s3(server).putObject({ Bucket, Key, Body });
    checks.push(async (later) =>
      assert.ok((await (await s3(later).getObject({ Bucket, Key })).Body?.transformToString()) === Body, Key),
    );
  }
}

const checkpoint = ({ data }: TestServer) => callOperator(data, 'CreateCheckpoint', {});

/** Creates a key that is used and another that is disabled. */
async function addKeys(server: TestServer): Promise<void> {
  const client = kms(server);
  const create = async () => (await client.createKey({})).KeyMetadata?.KeyId;
  const { CiphertextBlob } = await client.encrypt({ KeyId: await create(), Plaintext });
  checks.push(async (later) =>
    assert.deepEqual(Buffer.from((await kms(later).decrypt({ CiphertextBlob })).Plaintext ?? []), Plaintext),
  );
  // A checkpoint may fail while a leader is replaced, but a false alarm fails the server's stop.
  await checkpoint(server).catch(() => undefined);
  const KeyId = await create();
  await client.disableKey({ KeyId });
  checks.push((later) =>
    assert.rejects(kms(later).encrypt({ KeyId, Plaintext }), { name: 'DisabledException' }),
  );
}

/** Returns the leader first. */
function byRole(): readonly [TestServer, TestServer] {
  const termOf = (node: TestServer) =>
    Number([...node.logged().matchAll(/this node leads.*"term":(\d+)/g)].at(-1)?.[1] ?? 0);
  return nodes.toSorted((a, b) => termOf(b) - termOf(a)) as [TestServer, TestServer];
}

async function kill(node: TestServer): Promise<void> {
  process.kill(node.pid, 'SIGSTOP');
  killProcesses(node.pid, 'server/api-process/main');
  await node.kill();
}

test('a restore moves a server from SQLite to an empty database', async () => {
  await s3(single).createBucket({ Bucket });
  await addObjects(single, 'from-folder');
  await addKeys(single);
  await waitFor('a complete recovery point', async () => (await statusOf(single)).IncompletePoints === 0);
  const log = await logOf(single);
  await single.stop();

  assert.match((await restore('a', '--store', url)).stderr, /has objects.*--objects/);
  const restored = await restore('a', '--store', url, ...objects);
  assert.equal(restored.code, 0, restored.stderr);
  assert.match((await restore('again', '--store', url, ...objects)).stderr, /is not empty/);
  const admin = await freeAddress();
  const waiting = start('b', '--store', url, ...objects, '--admin-listen', admin);
  await waitFor(
    'the node to answer that it is not ready',
    async () => (await fetch(`http://${admin}/readyz`).catch(() => undefined))?.status === 503,
  );
  await assert.rejects(start('a', '--store', await postgres.createDatabase()), /another database/);
  const a = await start('a', '--store', url, ...objects);
  const b = await waiting;
  nodes = [a, b];
  assert.match(b.logged(), /restore of this database is not complete/);
  assert.ok(!readdirSync(a.data).some((name) => /^(?:journal|node|lockholm\.db.*)$/.test(name)));
  await assert.rejects(kms(b).listKeys({}), /suspended/);
  await callOperator(b.data, 'PromoteServer', { UpToDate: true });
  await Promise.all(nodes.map(checkpoint));
  for (const check of checks) await check(a);
  assert.deepEqual((await logOf(b)).slice(0, log.length), log);
});

test('in an outage every node refuses new key material, and none uses material from a rotation', async () => {
  const [leader, other] = byRole();
  const KeyId = (await kms(other).createKey({})).KeyMetadata?.KeyId;
  const materialOn = async (node: TestServer) =>
    (await kms(node).generateDataKey({ KeyId, NumberOfBytes: 16 })).KeyMaterialId;
  const before = await materialOn(other);
  renameSync(path('repo'), path('away'));
  try {
    await assert.rejects(kms(other).rotateKeyOnDemand({ KeyId }), { name: 'KMSInternalException' });
    for (const node of [leader, other]) {
      assert.equal(await materialOn(node), before);
      await assert.rejects(kms(node).createKey({}), /cannot be backed up/);
      assert.ok((await statusOf(node)).Problem);
    }
    await kms(other).updateKeyDescription({ KeyId, Description: 'other calls work' });
  } finally {
    renameSync(path('away'), path('repo'));
  }
  await waitFor('the backup to have no problem', async () => (await statusOf(other)).Problem === undefined);
  await addKeys(other);
});

test('a node that does not lead prunes, and writes an on-demand backup', async () => {
  const [, other] = byRole();
  await addObjects(other, 'from-bucket');
  assert.match(
    (await lockholm(['backup', 'prune', '--now', '--yes', '--data', other.data])).stdout,
    /now begins at/,
  );
  assert.equal(readdirSync(path('repo/snapshots')).length, 1);
  const created = await lockholm(['backup', 'create', path('on-demand'), '--data', other.data]);
  assert.equal(created.code, 0, created.stderr);
  assert.deepEqual((await verifyRepository(folderRepository(path('on-demand')))).damage, []);
});

test('content that the backup lacks is reported and copied after a change of leader', async () => {
  const [leader, other] = byRole();
  const content = new BucketClient(bucket);
  const keys = () => Array.fromAsync(content.list('content/'), ({ key }) => key);
  const before = new Set(await keys());
  renameSync(path('repo'), path('away'));
  await addObjects(other, 'briefly-missing');
  const hidden = new Map<string, Buffer>();
  for (const key of new Set(await keys()).difference(before)) {
    hidden.set(key, (await content.get(key, Infinity)) ?? assert.fail());
    await content.remove(key);
  }
  renameSync(path('away'), path('repo'));
  const isLacking = async (node: TestServer) => /\b2 items/.test((await statusOf(node)).NotBackedUp.join());
  await waitFor('the other node to report what the backup lacks', () => isLacking(other));
  assert.match((await callOperator(other.data, 'DescribeScrub', {})).NotBackedUp ?? '', /^2 items/);
  await addKeys(other);

  assert.equal(await leader.stop(), 1);
  await addKeys(other);
  assert.ok(await isLacking(other));
  for (const [key, bytes] of hidden) await content.put(key, bytes);
  nodes = [other, await start(basename(leader.data), '--store', url, ...objects)];
  await waitFor(
    'a repository without losses',
    async () => (await verifyRepository(folderRepository(path('repo')))).losses.length === 0,
  );
  await waitFor(
    'the unreadable content to be backed up',
    async () => !(await statusOf(other)).NotBackedUp.join().includes('could not read'),
  );
});

test('nothing is lost if the leader freezes or is killed, and the backup can be restored into SQLite', async (t) => {
  let isRunning = true;
  t.after(() => {
    isRunning = false;
  });
  const load = async (node: TestServer) => {
    // The load lasts for two elections, and everything that it creates is checked afterwards.
    for (; isRunning; await delay(250)) await addKeys(node);
  };
  const [first, second] = byRole();
  // The supervisor would restart an API process that is silent for long.
  const frozen = [first.pid, ...processesOf(first.pid, 'server/api-process/main')];
  const loads = Promise.allSettled([first, second].map(load));
  await addKeys(second);
  for (const pid of frozen) process.kill(pid, 'SIGSTOP');
  await addKeys(second).finally(() => {
    for (const pid of frozen.toReversed()) process.kill(pid, 'SIGCONT');
  });
  assert.equal(byRole()[0], second);
  await addKeys(first);
  await kill(second);
  await addKeys(first);
  const log = await logOf(first);
  await addKeys(first);
  await kill(first);
  isRunning = false;
  await loads;
  await sql(url, 'DROP SCHEMA lockholm CASCADE');

  assert.deepEqual((await verifyRepository(folderRepository(path('repo')))).damage, []);
  const restored = await restore('back');
  assert.equal(restored.code, 0, restored.stderr);
  const back = await start('back');
  await callOperator(back.data, 'PromoteServer', { UpToDate: true });
  await checkpoint(back);
  for (const check of checks) await check(back);
  const whole = await logOf(back);
  assert.deepEqual(whole.slice(0, log.length), log);
  assert.equal(new Set(whole).size, whole.length);
  const keys = (await kms(back).listKeys({ Limit: 1000 })).Keys ?? [];
  const creations = whole.filter((entry) => entry.includes('"name":"CreateKey"'));
  for (const { KeyId = '' } of keys)
    assert.ok(
      creations.some((entry) => entry.includes(KeyId)),
      KeyId,
    );
  t.diagnostic(`${checks.length} acknowledged changes, ${whole.length} entries`);
});

test('a backup with a volume is not restored into a database without a folder for it', async () => {
  const back = servers.at(-1) as TestServer;
  const call = anyCaller({ ...back, credentialsFile: single.credentialsFile });
  succeeded(await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1 }));
  assert.match((await restore('refused', '--store', url, ...objects)).stderr, /has volumes or snapshots/);
  assert.deepEqual(await sql(url, 'SELECT FROM lockholm.stored_row'), []);
});

test('a repository in a bucket follows nodes through a rotation of the seal, and restores them', async (t) => {
  await Promise.all(servers.map((server) => server.stop()));
  const repository = store.newPrefix();
  const before = store.newPrefix();
  const moved = store.newPrefix();
  await initBucketRepository(new BucketClient(repository), 'repo');
  const place = [repository.url, ...bucketFlags('backup', repository)];
  const objectsIn = (prefix: typeof before) => ['--objects', prefix.url, ...bucketFlags('objects', prefix)];
  const cluster = await startNodes(await postgres.createDatabase(), 2, {
    args: ['--backup', ...place, ...objectsIn(before)],
  });
  t.after(() => cluster.stop());
  credentials = cluster.credentials;
  checks.length = 0;
  const [a, b] = cluster.nodes as [TestServer, TestServer];
  await s3(a).createBucket({ Bucket });
  await addObjects(a, 'before');
  await addKeys(b);

  await callOperator(a.data, 'RotateSeal', {});
  copyFileSync(nextSealPath(cluster.seal), path('rotating'));
  await Promise.all([a.stop(), b.stop()]);
  const rotated = await cluster.add({ args: ['--seal', path('rotating')] });
  copyFileSync(nextSealPath(path('rotating')), path('rotated'));
  const other = await cluster.add({ args: ['--seal', path('rotated')] });
  await addObjects(other, 'after');
  await addKeys(other);
  const seal = ['--seal', path('rotated')];
  const verified = await lockholm(['backup', 'verify', ...place, ...seal]);
  assert.deepEqual([verified.code, /need an earlier seal/.test(verified.stderr)], [0, true], verified.stderr);
  await callOperator(other.data, 'PruneBackup', {});
  await Promise.all([rotated, other].map(kill));

  const target = ['--store', await postgres.createDatabase(), ...objectsIn(moved), ...seal];
  const restored = await lockholm(['backup', 'restore', ...place, ...target, '--data', path('from-bucket')]);
  assert.equal(restored.code, 0, restored.stderr);
  const last = await cluster.add({ data: path('from-bucket'), args: target });
  await callOperator(last.data, 'PromoteServer', { UpToDate: true });
  await addKeys(last);
  await checkpoint(last);
  for (const check of checks) await check(last);
});

test('retention of the journal and deletion of content wait for the backup', async (t) => {
  const database = await postgres.createDatabase();
  const repository = path('waited-for');
  await initRepository(repository, 'repo');
  const proxy = await startFaultyProxy(store.endpoint);
  t.after(() => proxy.stop());
  const prefix = { ...store.newPrefix(), endpoint: proxy.endpoint };
  const args = [
    '--store',
    database,
    '--backup',
    repository,
    '--audit-retention-days',
    '1',
    '--objects-grace-days',
    '1',
  ];
  const startWith = async (preload: string, env = {}) => {
    const node = await startProcess({
      args: [...args, '--seal', path('seal'), '--objects', prefix.url, ...bucketFlags('objects', prefix)],
      env: { ...env, NODE_OPTIONS: `--import ${import.meta.resolve(preload)}` },
    });
    servers.push(node);
    return node;
  };
  const firstEntry = async ({ data }: TestServer) => (await readJournal(data).next()).value?.index;
  const isContent = (url = '') => /[0-9a-f]{32}$/.test(url);
  let failures = Infinity;
  const failReads: typeof proxy.choose = ({ method, url }) =>
    method === 'GET' && isContent(url) && failures-- > 0 ? 'fail' : undefined;
  proxy.choose = failReads;

  // Three days ago, an object was deleted before its content could be copied.
  const systemClockOffset = -3 * DAY_MS;
  await sql(
    database,
    `CREATE SCHEMA past; ALTER DATABASE ${new URL(database).pathname.slice(1)} SET search_path = past, pg_catalog;
    CREATE FUNCTION past.clock_timestamp() RETURNS timestamptz RETURN pg_catalog.clock_timestamp() - interval '72 hours'`,
  );
  const past = await startWith('../operator/orders/clock-ahead.ts', {
    CLOCK_AHEAD_MS: String(systemClockOffset),
    LOCKHOLM_BACKUP_STOP_TIMEOUT: '1',
  });
  credentials = await createRootKey(past.data);
  const settings = { ...settingsOf(past), systemClockOffset, forcePathStyle: true };
  await new S3(settings).createBucket({ Bucket });
  await new S3(settings).putObject({ Bucket, Key: 'deleted', Body: 'deleted' });
  await new KMS(settings).createKey({});
  // The repository lacks the entries of the journal from here on.
  renameSync(repository, path('away'));
  await new S3(settings).deleteObject({ Bucket, Key: 'deleted' });
  assert.equal(await past.stop(), 1, 'the stop could not complete the backup');
  await sql(database, 'DROP SCHEMA past CASCADE');

  // The content is due, but the repository has not answered.
  const waiting = await startWith('./fast-retention.ts');
  await callOperator(waiting.data, 'AcknowledgeClock', {});
  await callOperator(waiting.data, 'CreateCheckpoint', {});
  await delay(4000);
  assert.equal(await firstEntry(waiting), 0);
  await waiting.stop();
  renameSync(path('away'), repository);

  failures = 3;
  proxy.choose = failReads;
  const node = await startWith('./fast-retention.ts');
  await waitFor('the deletion of content', async () =>
    proxy.requests.some((line) => line.startsWith('DELETE') && isContent(line)),
  );
  await waitFor('the first entries of the log to expire', async () => (await firstEntry(node)) !== 0);
  await waitFor('a complete recovery point', async () => (await statusOf(node)).IncompletePoints === 0);
  await node.stop();
  const { damage, losses } = await verifyRepository(folderRepository(repository));
  assert.deepEqual([...damage, ...losses], []);
  const methods = proxy.requests.filter(isContent).map((line) => line.split(' ')[0]);
  assert.deepEqual([failures, methods.at(-1)], [-1, 'DELETE']);
});
