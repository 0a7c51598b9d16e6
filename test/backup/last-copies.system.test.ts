/** A move to another repository, or a rotation of the seal, keeps the last copies of volumes and objects. */
import assert from 'node:assert/strict';
import { cp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { startVolumeSite } from '../ebs/direct/site.ts';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { startLockholmStore } from '../support/buckets.ts';
import { blockOf, ebsClient } from '../support/ebs.ts';
import { machinesFlag } from '../support/machines-setting.ts';
import { NbdClient } from '../support/nbd-client.ts';
import { createRootKey } from '../support/nodes.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { startPostgres } from '../support/postgres.ts';
import { follow, printedCommand, runPrinted } from '../support/printed-commands.ts';
import { requirePrograms } from '../support/programs.ts';
import { folderOnly, startProcess } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { startVolumeHost } from '../support/volume-host.ts';
import { startSite } from './site.ts';

await fileNeedsOneServer('damages the data folder, and starts its own nodes');
await requirePrograms('postgres');

/** The operator's terminal for the server in `data`. */
function terminalOf(data: string) {
  const terminal = { cwd: join(data, '..') };
  const run = (words: string) => runPrinted(`lockholm ${words} --data ${data}`, terminal);
  return {
    run,
    follow: (message: string, words: string, code = 0) => follow(message, words, terminal, code),
    confirm: async (command: string) =>
      assert.equal((await runPrinted(`${command} --yes`, terminal)).code, 0),
    statusWith: (pattern: RegExp) =>
      waitFor(`a status with ${pattern}`, async () => {
        const { output } = await run('status');
        return pattern.test(output) && output;
      }),
  };
}

/** Returns a server that has just moved to the repository `second`, although its volume was reverted. */
async function moveWithRevertedVolume(t: TestContext) {
  const site = await startVolumeSite();
  t.after(() => site[Symbol.asyncDispose]());
  const volume = await site.newVolume();
  await site.operator('PruneBackup');
  await site.server().stop();
  await cp(site.path('data/volumes'), site.path('older'), { recursive: true });
  await site.use('data');
  {
    using disk = await site.attach(volume);
    await disk.write(0, blockOf('newest'));
  }
  await site.server().stop();
  await rm(site.path('data/volumes'), { recursive: true });
  await cp(site.path('older'), site.path('data/volumes'), { recursive: true });
  await initRepository(site.path('second'), 'second');
  await site.use('data', 'second');
  const terminal = terminalOf(site.path('data'));
  const status = await terminal.statusWith(/VolumeDataLost/);
  assert.doesNotMatch(status, /backed up as of|backup restore/);
  assert.match(status, new RegExp(`BackupFailing.*would lack a last copy.*${volume}`, 's'));
  assert.ok(!(await readdir(site.path('second'))).includes('end'), 'a chain has begun');
  return { site, volume, terminal, status };
}

test('a new repository is refused until it has the last copy of a volume, and then restores it', async (t) => {
  const { site, volume, terminal, status } = await moveWithRevertedVolume(t);
  assert.match((await terminal.run('backup delete repo --yes')).output, new RegExp(`not deleted.*${volume}`));
  await terminal.follow(status, 'carry-over');
  await rm(site.path('repo'), { recursive: true });
  await waitFor('the backup', async () => (await site.status()).Problem === undefined);
  await site.operator('PruneBackup', { AllowIncomplete: true });
  const carried = await terminal.statusWith(/backed up as of/);
  await site.server().stop();
  await terminal.follow(carried, 'backup restore');
  await site.use('data-restored', 'second');
  await site.operator('PromoteServer', { UpToDate: true });
  using disk = await site.attach(await site.settled(volume));
  assert.equal((await disk.read(0, 6)).toString(), 'newest');
});

test('the operator can give up the last copy of a volume, and the new repository is then used', async (t) => {
  const { site, terminal, status } = await moveWithRevertedVolume(t);
  await terminal.confirm(printedCommand(status, 'mark-lost'));
  await terminal.statusWith(/problems +none/);
  await site.operator('PruneBackup');
});

test(
  'objects that a new chain finds damaged are repaired from the former repository',
  folderOnly,
  async () => {
    await using site = await startSite();
    const objects = { '/files/small': 'small', '/files/large': 'large'.repeat(500_000) };
    for (const [key, body] of Object.entries(objects)) succeeded(await site.s3('PUT', key, { body }));
    await site.server().stop();
    for (const entry of await readdir(site.path('data/objects'), { recursive: true, withFileTypes: true }))
      if (entry.isFile() && entry.parentPath !== site.path('data/objects'))
        await rm(join(entry.parentPath, entry.name));
    await initRepository(site.path('second'), 'second');
    await site.use('data', 'second');
    const terminal = terminalOf(site.path('data'));
    // This starts before the server has examined the objects.
    const early = await terminal.run(`backup carry-over ${site.path('second')} ${site.path('second')}`);
    assert.deepEqual([early.code, /No last copy/.test(early.output)], [3, false], early.output);
    const status = await terminal.statusWith(/LastCopyLeftBehind/);
    assert.match((await terminal.run('backup delete repo --yes')).output, /not deleted.*cannot read \(2\)/);
    await terminal.follow(await terminal.follow(status, 'carry-over', 3), 'admin scrub');
    for (const [key, body] of Object.entries(objects))
      assert.ok((await site.s3('GET', key)).text === body, key);
    await waitFor(
      'the end of the problem',
      async () => !/LastCopyLeftBehind/.test((await terminal.run('status')).output),
    );
  },
);

test('with a bucket, a rotation names a lost EBS snapshot, and pruning waits until it is carried over', async (t) => {
  const store = await startLockholmStore();
  t.after(() => store.stop());
  await using site = await startSite([], store.newPrefix());
  const snapshot = await ebsClient(site.s3).upload({ 1: 'snap' });
  await site.server().stop();
  await rm(site.path('data/volumes'), { recursive: true });
  await site.use('data');
  const terminal = terminalOf(site.path('data'));
  assert.match((await terminal.run('seal rotate --yes')).output, new RegExp(`not rotated.*${snapshot}`));
  assert.equal((await terminal.run('seal rotate --yes --leave-last-copies')).code, 0);
  await assert.rejects(site.operator('PruneBackup', { AllowIncomplete: true }), /would erase a last copy/);
  await terminal.follow(await terminal.statusWith(/LastCopyLeftBehind/), 'carry-over');
  await site.operator('PruneBackup', { AllowIncomplete: true });
  await site.server().stop();
  assert.deepEqual((await site.restore('restored')).losses, []);
  await site.use('restored');
  await site.operator('PromoteServer', { UpToDate: true });
  assert.deepEqual(await ebsClient(site.s3).read(snapshot), { 1: 'snap' });
});

test('on nodes, a replacement volume host is not filled from a repository that lacks a volume', async () => {
  await using closing = new AsyncDisposableStack();
  const folder = closing.adopt(await temporaryFolder(), (each) => each.remove());
  const path = (...names: string[]) => join(folder.path, ...names);
  const postgres = closing.adopt(await startPostgres(), (each) => each.destroy());
  const startHost = async (listen: string) =>
    closing.adopt(
      await startVolumeHost(path('host'), listen),
      async (each) => void (await each.stop('SIGKILL')),
    );
  const host = await startHost('127.0.0.1:0');
  const args = [
    ...['--store', await postgres.createDatabase(), '--seal', path('seal')],
    ...machinesFlag({ kind: 'volume-host', address: host.address, key: path('host', 'volume-host-key') }),
  ];
  const startNode = async (name: string, repository: string) =>
    closing.adopt(
      await startProcess({ data: path(name), args: [...args, '--backup', path(repository)] }),
      async (each) => void (await each.stop()),
    );
  for (const name of ['first', 'second']) await initRepository(path(name), name);
  assert.equal((await runPrinted('lockholm seal create seal', { cwd: folder.path })).code, 0);
  let node = await startNode('leader', 'first');
  const credentials = await createRootKey(node.data);
  const call = async (action: string, input: object) =>
    succeeded(await anyCaller(node)(action, input, { credentials }));
  const VolumeId = element(
    await call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1 }),
    'volumeId',
  );
  const open = async () => {
    await waitFor('the volume', async () => (await call('ec2:DescribeVolumes', {})).includes('>available<'));
    await call('ec2:AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
    const { Port, Identity, PreSharedKey } = JSON.parse(
      await call('lockholm:GetVolumeConnection', { VolumeId }),
    );
    return NbdClient.open(
      { port: Port, identity: Identity, psk: Buffer.from(PreSharedKey, 'hex') },
      VolumeId,
    );
  };
  {
    using disk = await open();
    await disk.write(0, blockOf('ledger'));
  }
  await callOperator(node.data, 'PruneBackup', {});
  await node.stop();
  await host.stop('SIGKILL');
  for (const name of await readdir(path('host')))
    if (name !== 'VERSION' && name !== 'volume-host-key') await rm(path('host', name), { recursive: true });

  node = await startNode('leader', 'second');
  const follower = terminalOf((await startNode('follower', 'second')).data);
  await follower.statusWith(/LastCopyLeftBehind/);
  assert.equal((await follower.run('machine mark-lost volume-host --yes')).code, 0);
  await startHost(host.address);
  await terminalOf(node.data).statusWith(/not filled from the backup: Only/);
  await follower.follow(await follower.statusWith(/LastCopyLeftBehind/), 'carry-over');
  await waitFor('the new host', () => node.logged().includes('the new volume host is filled'));
  using disk = await open();
  assert.equal((await disk.read(0, 6)).toString(), 'ledger');
});
