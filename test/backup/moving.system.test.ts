/**
 * A server is moved by a stop or a hand-over, and loses its disk. The tests share one site, and run in order.
 */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { statSync } from 'node:fs';
import { readdir, rename, rm } from 'node:fs/promises';
import { after, test } from 'node:test';
import { folderRepository } from '../../src/backup/repository/folder.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { BLOCK_SIZE } from '../../src/keys/volume-host/layout.ts';
import { startVolumeSite } from '../ebs/direct/site.ts';
import { succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { NbdClient, TRIM } from '../support/nbd-client.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { startProcess } from '../support/server.ts';

await fileNeedsOneServer('moves data folders; volume-host.system.test.ts hands nodes over');
const site = await startVolumeSite();
after(() => site[Symbol.asyncDispose]());
const { path } = site;
// Equal blocks of an unencrypted volume are copied once, which keeps this file quick.
const volume = await site.newVolume();

const BLOCKS = 208;
/** The ledger of acknowledged writes: the text at the start of each block. */
const written = new Map<number, string>();
const sectorOf = (text: string): Buffer => Buffer.concat([Buffer.from(text)], 4096);

async function write(disk: NbdClient, index: number, text: string): Promise<void> {
  await disk.write(index * BLOCK_SIZE, sectorOf(text));
  written.set(index, text);
}

async function assertWritten(disk: NbdClient): Promise<void> {
  let lost = 0;
  for (const [index, text] of written)
    if (!(await disk.read(index * BLOCK_SIZE, 4096)).equals(sectorOf(text))) lost += 1;
  assert.equal(lost, 0, `${lost} of ${written.size} blocks are lost`);
}

/** Writes to a new block each time, until the server ends the connection. */
async function writeUntilClosed(disk: NbdClient, first: number): Promise<void> {
  for (let index = first, count = 0; ; index = first + (++count % 4)) {
    // A write without a reply may or may not have been applied.
    written.delete(index);
    if (
      !(await write(disk, index, `write ${count}`).then(
        () => true,
        () => false,
      ))
    )
      return;
  }
}

async function connect(): Promise<NbdClient> {
  const given = JSON.parse(succeeded(await site.call('lockholm:GetVolumeConnection', { VolumeId: volume })));
  return NbdClient.open(
    { port: given.Port, identity: given.Identity, psk: Buffer.from(given.PreSharedKey, 'hex') },
    volume,
  );
}

async function takeOver(name: string, args: readonly string[] = []): Promise<NbdClient> {
  await site.use(name, 'repo', { args });
  await site.operator('PromoteServer', { UpToDate: true });
  return site.attach(await site.settled(volume));
}

const handOver = (...args: readonly string[]) =>
  lockholm(['backup', 'hand-over', '--data', site.server().data, ...args]);
const changes = async () =>
  (await readdir(path('repo'), { recursive: true })).filter((name) => name.includes('volume-changes'));

test('a stop leaves every acknowledged block and object in the repository', async () => {
  using disk = await site.attach(volume);
  await write(disk, 0, 'before the capture');
  await site.operator('PruneBackup');
  for (let index = 1; index < BLOCKS; index++) await write(disk, index, `block ${index % 8}`);
  const body = Buffer.alloc(64 * 2 ** 20, 'object').toString();
  succeeded(await site.s3('PUT', '/files/large', { body }));
  const writing = writeUntilClosed(disk, BLOCKS);
  assert.equal(await site.server().stop(), 0, site.server().logged());
  await writing;
  await rm(path('data'), { recursive: true });

  const { losses, isFinal } = await site.restore('second');
  using moved = await takeOver('second', ['--backup-volume-interval', '1']);
  await assertWritten(moved);
  assert.deepEqual(losses, []);
  assert.equal(isFinal, false);
  assert.equal(hash('sha256', (await site.s3('GET', '/files/large')).text), hash('sha256', body));
  // The later tests need less.
  succeeded(await site.s3('DELETE', '/files/large'));
  assert.equal((await moved.request(TRIM, 8 * BLOCK_SIZE, BLOCKS * BLOCK_SIZE)).error, 0);
  for (const index of written.keys()) if (index >= 8) written.delete(index);
  await site.operator('PruneBackup');
});

/** Waits until `status` shows that the repository has all writes so far. */
async function captured(): Promise<void> {
  const now = Date.now();
  await waitFor(
    'a newer backup of the volumes',
    async () => Date.parse((await site.status()).VolumesAsOf ?? '') > now,
  );
}

test('changes are captured automatically, and survive the loss of the disk', async () => {
  {
    using disk = await connect();
    await write(disk, 1, 'stays');
    await write(disk, 2, 'is overwritten');
    await captured();
    await write(disk, 2, 'newest');
    assert.equal((await disk.request(TRIM, 3 * BLOCK_SIZE, BLOCK_SIZE)).error, 0);
    written.set(3, '');
    await captured();
  }
  const kept = await changes();
  await captured();
  assert.deepEqual(await changes(), kept, 'an idle volume was captured again');
  await waitFor(
    'two volume captures',
    async () => (await readdir(path('second/volume-captures'))).length === 2,
  );
  await site.lose();

  // Without the manifest or a block, the volume falls back to an earlier capture, which must be reported.
  const changedAt = (name: string) => statSync(path(`repo/${name}`)).mtimeMs;
  const manifest = kept
    .filter((name) => /\+backup-[^+]+$/.test(name))
    .sort((a, b) => changedAt(b) - changedAt(a))[0];
  const sha256 = hash('sha256', Buffer.concat([sectorOf('newest')], BLOCK_SIZE));
  for (const [i, name] of [manifest, kept.find((each) => each.endsWith(sha256))].entries()) {
    await rename(path(`repo/${name}`), path('away'));
    assert.equal((await verifyRepository(folderRepository(path('repo')))).damage.length, 1);
    assert.match(
      (await site.restore(`damaged-${i}`)).losses.join(),
      /the changes of vol-\w+ since .* are missing/,
    );
    await rename(path('away'), path(`repo/${name}`));
  }
  assert.deepEqual((await site.restore('third')).losses, []);
  using disk = await takeOver('third');
  await assertWritten(disk);
});

test('without its repository, a hand-over fails and the server serves again, and a stop exits with an error', async () => {
  await rename(path('repo'), path('away'));
  try {
    const { code, stderr } = await handOver();
    assert.equal(code, 1);
    assert.match(stderr, /The hand-over has failed: .*The server serves again/);
    using disk = await connect();
    await write(disk, 4, 'in the outage');
    assert.equal(await site.server().stop(), 1);
    assert.match(site.server().logged(), /its backup is incomplete: .*Keep its data/);
  } finally {
    await rename(path('away'), path('repo'));
    await site.use('third');
  }
});

test('a hand-over reports what it cannot save, and once it is cancelled, a restore of its last recovery point cannot be promoted', async () => {
  const { SnapshotId } = await site.ebs.json('StartSnapshot', { VolumeSize: 1 });
  const { code, stderr } = await handOver();
  assert.equal(code, 3, stderr);
  assert.match(stderr, new RegExp(`${SnapshotId} is still being created`));
  assert.equal((await site.restore('stale')).isFinal, false);
  assert.equal((await handOver('--cancel')).code, 0);
  await site.ebs.json('CompleteSnapshot', { SnapshotId, ChangedBlocksCount: 0 });
  await site.settled(SnapshotId);
  await site.start('stale').then(async (stale) => {
    const promoted = await lockholm(['backup', 'promote', '--up-to-date', '--data', stale.data]);
    await stale.stop();
    assert.match(promoted.stderr, /not the newest/);
  });
});

test('a hand-over under load ends with a final recovery point, and the old server stays out of service', async () => {
  using disk = await connect();
  const writing = writeUntilClosed(disk, 8);
  const objects: string[] = [];
  const putting = (async () => {
    for (let key = '/files/0'; ; key = `/files/${objects.length}`) {
      const { status } = await site.s3('PUT', key, { body: key });
      if (status !== 200) return status;
      objects.push(key);
    }
  })();
  const { code, stdout, stderr } = await handOver();
  assert.equal(code, 0, stderr);
  assert.match(stdout, /and is complete/);
  await writing;
  assert.equal(await putting, 503);

  assert.equal(await site.server().stop(), 0);
  const bare = await startProcess({ data: path('third'), args: ['--seal', path('seal')], isUnready: true });
  const health = await fetch(`${bare.endpoint}/healthz`).finally(bare.stop);
  assert.equal(health.status, 503, 'it serves without its repository');
  const old = await site.start('third', 'repo', { isUnready: true });
  try {
    assert.equal((await fetch(`${old.endpoint}/healthz`)).status, 503);
    const refused = await lockholm(['account', 'create-access-key', '000000000000', '--data', old.data]);
    assert.match(refused.stderr, /handed over/);
    const restored = await lockholm([
      'backup',
      'restore',
      path('repo'),
      '--seal',
      path('seal'),
      '--data',
      path('fourth'),
    ]);
    assert.equal(restored.code, 0, restored.stderr);
    assert.match(
      restored.stdout,
      /handed over at this recovery point, so no changes were lost.*To take over/s,
    );
    using moved = await takeOver('fourth');
    await assertWritten(moved);
    for (const key of objects) assert.equal((await site.s3('GET', key)).text, key);
    assert.notEqual(
      (await lockholm(['backup', 'hand-over', '--cancel', '--timeout', '1', '--data', old.data])).code,
      0,
    );
  } finally {
    await old.stop();
  }
});
