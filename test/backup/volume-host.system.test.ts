/**
 * One repository follows a volume from SQLite to nodes and their volume host, through the loss of both, and
 * back.
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { promisify } from 'node:util';
import { carryOver } from '../../src/backup/last-copies/carry.ts';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { lastCopiesOf, readPendingRestore } from '../../src/backup/restore/pending-restore.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { callOperator, callUnchecked } from '../../src/cli/client/operator-client.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { establishCustodians, runApproved } from '../support/custodians.ts';
import { machinesFlag } from '../support/machines-setting.ts';
import { isTlsRefusal, NbdClient } from '../support/nbd-client.ts';
import { waitFor } from '../support/polling.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess } from '../support/server.ts';
import { startVolumeHost } from '../support/volume-host.ts';
import { filesIn } from './site.ts';

await requirePrograms('postgres', 'nbdcopy');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-backup-volumes-'));
const path = (...names: string[]): string => join(folder, ...names);
const closing = new AsyncDisposableStack();
closing.defer(() => rmSync(folder, { recursive: true }));
const postgres = closing.adopt(await startPostgres(), (each) => each.destroy());
after(() => closing.disposeAsync());
await initRepository(path('repo'), 'repo');

const start = async (name: string, ...args: readonly string[]) =>
  closing.adopt(
    await startProcess({ data: path(name), args: ['--seal', path('seal'), ...args] }),
    async (each) => void (await each.stop()),
  );
const backup = ['--backup', path('repo')];
let server = await start('single', ...backup);
const { credentialsFile } = server;
const call = async (action: string, input: object) =>
  succeeded(await anyCaller({ ...server, credentialsFile })(action, input));
const operator = <T>(name: string, input = {}) => callUnchecked<T>(server.data, name, input);
const stateOf = async (id: string) =>
  element(await call('ec2:DescribeVolumes', { 'VolumeId.1': id }), 'status');
const newVolume = async () =>
  element(
    await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1, Encrypted: true }),
    'volumeId',
  );
const restore = (name: string, ...args: readonly string[]) =>
  lockholm(['backup', 'restore', path('repo'), '--seal', path('seal'), '--data', path(name), ...args]);

async function startHost(name: string, listen = '127.0.0.1:0') {
  const host = closing.adopt(
    await startVolumeHost(path(name), listen),
    async (each) => void (await each.stop('SIGKILL')),
  );
  return {
    ...host,
    args: machinesFlag({ kind: 'volume-host', address: host.address, key: path(name, 'volume-host-key') }),
  };
}

async function attach(VolumeId: string) {
  await waitFor('the volume to be available', async () => (await stateOf(VolumeId)) === 'available');
  await call('ec2:AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
  return connectionOf(VolumeId);
}

async function connectionOf(VolumeId: string) {
  const given = JSON.parse(await call('lockholm:GetVolumeConnection', { VolumeId }));
  return { port: given.Port, identity: given.Identity, psk: Buffer.from(given.PreSharedKey, 'hex') };
}

const BLOCKS = 100;
const volume = await newVolume();
const FIRST = Buffer.alloc(4096, 'single');
const SECOND = Buffer.alloc(600 * 1024, 'ledger');
let host: Awaited<ReturnType<typeof startHost>>;
let store: readonly string[];
let uncaptured: string;

test('the volumes of a single server move to a volume host', async () => {
  {
    using client = await NbdClient.open(await attach(volume), volume);
    await client.write(0, FIRST);
  }
  await operator('PruneBackup');
  await server.stop();
  store = ['--store', await postgres.createDatabase()];
  assert.match((await restore('first', ...store, '--volume-data', path('single'))).stderr, /is not empty/);
  const { code, stderr } = await restore('first', ...store, '--volume-data', path('host'));
  assert.equal(code, 0, stderr);
  host = await startHost('host');
  server = await start('first', ...store, ...backup, ...host.args);
  await operator('PromoteServer', { UpToDate: true });
  const target = await attach(volume);
  using client = await NbdClient.open(target, volume);
  assert.deepEqual(await client.read(0, FIRST.length), FIRST);

  writeFileSync(path('keys.psk'), `${target.identity}:${target.psk.toString('hex')}\n`);
  writeFileSync(path('content'), SECOND);
  const uri = `nbds://${target.identity}@127.0.0.1:${target.port}/${volume}?tls-psk-file=${path('keys.psk')}`;
  await promisify(execFile)('nbdcopy', [path('content'), uri]);
});

test('the leader copies ciphertext, and removes the capture that it has replaced', async () => {
  const captures = () => readdirSync(path('host', 'volume-captures'));
  const before = captures();
  await operator('PruneBackup');
  for (const [name, text] of await filesIn(path('repo'))) assert.ok(!text.includes('ledgerledger'), name);
  await waitFor('a single capture', async () => captures().length === 1);
  assert.ok(!before.includes(captures()[0] ?? ''));
});

test('if the host fails in the middle of a copy, keys are still backed up, and the copy continues after it', async () => {
  {
    using client = await NbdClient.open(await connectionOf(volume), volume);
    for (let block = 2; block < 2 + BLOCKS; block++) await client.write(block * 512 * 1024, FIRST);
  }
  const blocks = () =>
    readdirSync(path('repo', 'files'), { recursive: true }).filter((name) => name.includes('volume-blocks'))
      .length;
  const before = blocks();
  const pruning = operator('PruneBackup');
  await waitFor('a change of the blocks', () => blocks() !== before, { pauseMs: 1 });
  await host.stop('SIGKILL');
  await call('kms:CreateKey', {});
  host = await startHost('host', host.address);
  await pruning;
  assert.equal(blocks(), before + BLOCKS);
  const { damage, losses } = await verifyRepository(folderRepository(path('repo')));
  assert.deepEqual([...damage, ...losses], []);
});

test('the backup of keys continues while the host is down', async () => {
  uncaptured = await newVolume();
  await host.stop('SIGKILL');
  await assert.rejects(operator('PruneBackup'), /could not be read, so nothing is pruned/);
  assert.notEqual((await callOperator(server.data, 'CheckVolumes', {})).Failure, undefined);
  await call('kms:CreateKey', {});
  assert.match((await operator<Status>('GetStatus')).Backup.NotBackedUp.join(), new RegExp(uncaptured));
});

test('after the loss of database and host, a restore has the same bytes, and marks missing disks as failed', async () => {
  await server.kill();
  rmSync(path('host'), { recursive: true });
  store = ['--store', await postgres.createDatabase()];
  const { code, stderr } = await restore('second', ...store, '--volume-data', path('new-host'));
  assert.equal(code, 3, stderr);
  assert.match(stderr, new RegExp(`the content of ${uncaptured} is not in the backup`));
  // `init --restore` gives a new repository these files, because the server may never reach its host again.
  const files = lastCopiesOf((await readPendingRestore(path('second'))) ?? assert.fail()) ?? assert.fail();
  assert.ok(files.captures.some(({ disk }) => disk === volume));
  await initRepository(path('carried'), 'carried');
  assert.ok(await carryOver(folderRepository(path('repo')), folderRepository(path('carried')), files));
  host = await startHost('new-host');
  server = await start('second', ...store, ...backup, ...host.args);
  const scrub = async () => (await lockholm(['admin', 'scrub', '--report', '--data', server.data])).stderr;
  assert.match(await scrub(), /The volumes were not checked/);
  assert.ok(!existsSync(path('new-host', 'volume-host-owner')), 'a drill has connected to the host');
  await operator('PromoteServer', { UpToDate: true });
  assert.doesNotMatch(await scrub(), /volumes/);
  assert.equal(await stateOf(uncaptured), 'error');
  using client = await NbdClient.open(await attach(volume), volume);
  assert.deepEqual(await client.read(0, SECOND.length), SECOND);
});

test('after a host is abandoned, calls stop waiting, the old host is refused, and a new one is filled from the backup', async () => {
  const markLost = (...flags: string[]) =>
    lockholm(['machine', 'mark-lost', 'volume-host', '--data', server.data, ...flags]);
  assert.match((await markLost('--yes')).stderr, /answers, so it is not lost/);
  const unsaved = await newVolume();
  await host.stop('SIGKILL');
  const unconfirmed = await markLost();
  assert.match(unconfirmed.stdout, new RegExp(`${unsaved} .* LOST`));
  assert.match(unconfirmed.stderr, /Writes since the last capture.*add --yes/s);
  assert.equal(await stateOf(volume), 'attached');
  assert.equal((await markLost('--yes')).code, 0);
  await waitFor('the volume to be available', async () => (await stateOf(volume)) === 'available');

  const images = () => readdirSync(path('new-host', 'volumes'), { recursive: true }).sort();
  const before = images();
  host = await startHost('new-host', host.address);
  await waitFor('the problem of the lost host', async () =>
    JSON.stringify((await operator<Status>('GetStatus')).Problems).includes('was marked as lost'),
  );
  await host.stop('SIGTERM');
  assert.deepEqual(images(), before);

  // The folder stays, because the server reads the key there and would restart its API process for a new one.
  for (const name of readdirSync(path('new-host')))
    if (name !== 'VERSION' && name !== 'volume-host-key') rmSync(path('new-host', name), { recursive: true });
  host = await startHost('new-host', host.address);
  await waitFor('the unsaved volume to fail', async () => (await stateOf(unsaved)) === 'error');
  await waitFor(
    'the problem VolumesFailing to end',
    async () => !JSON.stringify((await operator<Status>('GetStatus')).Problems).includes('VolumesFailing'),
  );
  using client = await NbdClient.open(await attach(volume), volume);
  assert.deepEqual(await client.read(0, SECOND.length), SECOND);
});

test('after the restore, the ledger equals a recount, and each block is charged once', async () => {
  assert.deepEqual(await operator('RecountStorage'), { Corrected: 0 });
  const charged = async () =>
    (await callOperator(server.data, 'GetStorageUsage', {})).Accounts[0]?.BlockBytes ?? 0;
  await waitFor('the volume to be charged', async () => (await charged()) > 0);
  assert.equal(Math.floor((await charged()) / (512 * 1024)), 2 + BLOCKS);
});

test('a hand-over pauses all nodes and the host, and the volumes move back into a folder with every write', async () => {
  const other = await start('other', ...store, ...backup, ...host.args);
  const handOver = (...args: string[]) => lockholm(['backup', 'hand-over', '--data', other.data, ...args]);
  const target = await connectionOf(volume);
  assert.equal((await handOver()).code, 0);
  await assert.rejects(NbdClient.open(target, volume), isTlsRefusal);
  assert.equal((await handOver('--cancel')).code, 0);
  // The leader exports the volume again without being asked.
  await waitFor('the volume to accept a connection', () =>
    NbdClient.open(target, volume)
      .then((open) => open.socket.destroy())
      .then(Boolean, () => false),
  );

  const COUNTER = 2 ** 29;
  let acknowledged = 0;
  using writer = await NbdClient.open(target, volume);
  const count = async (): Promise<never> => {
    for (; ; acknowledged++) await writer.write(COUNTER, Buffer.from(String(acknowledged + 1).padEnd(4096)));
  };
  const counting = assert.rejects(count(), /connection is closed/);
  const handed = await handOver();
  assert.equal(handed.code, 0, handed.stderr);
  await counting;
  for (const node of [server, other]) {
    assert.match((await anyCaller({ ...node, credentialsFile })('kms:ListKeys', {})).text, /handed over/);
    assert.equal(await node.stop(), 0, node.logged());
  }
  const { code, stdout, stderr } = await restore('back');
  assert.equal(code, 0, stderr);
  assert.match(stdout, /no changes were lost/);
  server = await start('back', ...backup);
  await operator('PromoteServer', { UpToDate: true });
  using client = await NbdClient.open(await attach(volume), volume);
  assert.deepEqual(await client.read(0, SECOND.length), SECOND);
  assert.ok([0, 1].includes(Number(`${await client.read(COUNTER, 4096)}`) - acknowledged));
  // The earlier host has none of the later writes.
  const refused = await restore('refused', '--store', await postgres.createDatabase());
  assert.match(refused.stderr, /Name a folder for a volume host with --volume-data/);
});

test('after a restore in place, volumes have their present content, and a new repository gets it', async () => {
  await server.stop();
  const url = await postgres.createDatabase();
  await restore('third', '--store', url, '--volume-data', path('third-host'));
  host = await startHost('third-host');
  server = await start('third', '--store', url, ...backup, ...host.args);
  await operator('PromoteServer', { UpToDate: true });
  const deleted = await newVolume();
  await attach(volume);
  await operator('PruneBackup');
  await server.stop();
  const name = new URL(url).pathname.slice(1);
  await sql(new URL('/postgres', url).href, `CREATE DATABASE ${name}_past TEMPLATE ${name}`);

  server = await start('third', '--store', url, ...backup, ...host.args);
  {
    await waitFor('a connection to the volume', () => connectionOf(volume).then(Boolean, () => false));
    using client = await NbdClient.open(await connectionOf(volume), volume);
    await client.write(0, FIRST);
  }
  const image = path('third-host', 'volumes', deleted, `${deleted}.map`);
  assert.ok(existsSync(image));
  await call('ec2:DeleteVolume', { VolumeId: deleted });
  // A background job removes the image.
  await waitFor('the removal of the image', async () => !existsSync(image));
  await operator('PruneBackup');
  await waitFor(
    'a single capture on the third host',
    async () => readdirSync(path('third-host', 'volume-captures')).length === 1,
  );
  await server.stop();

  const past = ['--store', `${url}_past`];
  const marked = await lockholm(['recover', '--keep', '--yes', '--data', path('marked')]);
  assert.equal(marked.code, 3, marked.stderr);
  await host.stop('SIGTERM');
  rmSync(path('third-host', 'volume-host-owner'));
  host = await startHost('third-host');
  await initRepository(path('second-repo'), 'second');
  server = await start('marked', ...past, '--backup', path('second-repo'), ...host.args);
  await operator('PromoteServer', { UpToDate: false });
  await operator('ResumeAccount', { AccountId: '000000000000', DryRun: false });
  await waitFor('the deleted volume to fail', async () => (await stateOf(deleted)) === 'error');
  const assertPresent = async () => {
    using client = await NbdClient.open(await attach(volume), volume);
    assert.deepEqual(await client.read(0, FIRST.length), FIRST);
  };
  await assertPresent();
  await operator('PruneBackup');

  // A drill and a single server read the volumes without the host, although the custodians have approved one.
  await establishCustodians(server.data);
  const settings = ['--data', server.data, '--seal', path('seal'), '--backup', path('second-repo')];
  const env = { LOCKHOLM_STORE: 'postgres://lockholm@127.0.0.1:1/unreachable' };
  const drill = await lockholm(['backup', 'drill', ...settings], { env });
  assert.match(drill.stdout, /volumes: 1\n +content: 5\d\.\d MiB.*passed/s, drill.stdout + drill.stderr);
  await server.stop();

  const last = await lockholm([
    'backup',
    'restore',
    path('second-repo'),
    '--seal',
    path('seal'),
    '--data',
    path('last'),
  ]);
  assert.equal(last.code, 0, last.stderr);
  server = await start('last', '--backup', path('second-repo'));
  await runApproved(server.data, 'PromoteServer', { UpToDate: true });
  await assertPresent();
});
