/**
 * Flipped bits in the stored blocks of volumes and snapshots. Each test has its own pool, and the last one
 * restores the backup of all.
 */
// Subjects: src/backup/volumes/ src/scrub/ src/keys/volume-host/
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { closeSync, globSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { copyName } from '../../src/backup/repository/repository.ts';
import { blockPath } from '../../src/backup/volumes/capture.ts';
import { BLOCK_SIZE } from '../../src/keys/volume-host/layout.ts';
import { BlockMap } from '../../src/keys/volume-host/store/block-map.ts';
import { startVolumeSite } from '../ebs/direct/site.ts';
import { succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { NbdClient } from '../support/nbd-client.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';

await fileNeedsOneServer('damages the files of its server');
const site = await startVolumeSite();
after(() => site[Symbol.asyncDispose]());

const BLOCKS = 8;
const SECTOR = 4096;
const run = async (...args: string[]) => {
  const { code, stdout, stderr } = await lockholm([...args, '--data', site.server().data]);
  return { code, output: stdout + stderr };
};
const fullCapture = () => site.operator('PruneBackup');
/** A stop takes a differential capture of each volume that has changed. */
const restart = () => site.use('data');

async function scrub(expected: number): Promise<string> {
  const { code, output } = await run('admin', 'scrub');
  assert.equal(code, expected, output);
  return output;
}

const hasAlert = async (): Promise<boolean> => /DataDamaged/.test((await run('status', '--json')).output);

/** Returns the file and the position at which the host stores a block. */
function placeOf(id: string, index: number): readonly [string, number] {
  const [map = assert.fail()] = globSync(join(site.server().data, 'volumes', '*', `${id}.map`));
  const { slot } = new BlockMap(readFileSync(map)).get(index) ?? assert.fail();
  return [join(map, '../slots-0'), slot * BLOCK_SIZE];
}

/** Flips one bit in each of `length` bytes. */
function flip(id: string, index: number, length = 1): void {
  const [path, start] = placeOf(id, index);
  const at = start + 100;
  const stored = readFileSync(path).subarray(at, at + length);
  const flipped = stored.map((byte) => byte ^ 1);
  const file = openSync(path, 'r+');
  writeSync(file, flipped, 0, length, at);
  closeSync(file);
}

async function open(VolumeId: string): Promise<NbdClient> {
  if ((await site.stateOf(VolumeId)) === 'available') return site.attach(VolumeId);
  const given = JSON.parse(succeeded(await site.call('lockholm:GetVolumeConnection', { VolumeId })));
  return NbdClient.open({
    port: given.Port,
    identity: given.Identity,
    psk: Buffer.from(given.PreSharedKey, 'hex'),
  });
}

/** What each volume must contain after the restore. */
const expected = new Map<string, Buffer>();

async function write(id: string, offset: number, length: number): Promise<void> {
  const data = randomBytes(length);
  using disk = await open(id);
  await disk.write(offset, data);
  const content = expected.getOrInsertComputed(id, () => Buffer.alloc(BLOCKS * BLOCK_SIZE));
  data.copy(content, offset);
}

async function isIntact(id: string, content = expected.get(id) ?? assert.fail()): Promise<boolean> {
  using disk = await open(id);
  return content.equals(await disk.read(0, content.length));
}

/** Returns a volume with 4 MiB in the backup. */
async function backedUp(Encrypted = true): Promise<string> {
  const id = await site.newVolume({ Encrypted });
  await write(id, 0, BLOCKS * BLOCK_SIZE);
  await fullCapture();
  return id;
}

const contentOf = (id: string): Buffer => Buffer.from(expected.get(id) ?? assert.fail());
const snapshots = new Map<string, Buffer>();

test('the scrub repairs each block of a volume, together with its snapshot', async () => {
  const id = await backedUp();
  const SnapshotId = await site.snapshotOf(id);
  snapshots.set(SnapshotId, contentOf(id));
  for (const index of [0, 3, BLOCKS - 1]) flip(id, index, index === 3 ? SECTOR : 1);
  assert.ok(!(await isIntact(id)));
  assert.match(await scrub(0), new RegExp(`Repaired in .*\\n  bytes 0 to 524287 of ${id}`));
  assert.ok(await isIntact(id));
  assert.ok(await isIntact(await site.newVolume({ SnapshotId }), contentOf(id)));
});

test('the scrub repairs a block that only a snapshot has, and one of a differential capture', async () => {
  const id = await backedUp(false);
  const SnapshotId = await site.snapshotOf(id);
  const before = contentOf(id);
  snapshots.set(SnapshotId, before);
  await write(id, 0, 2 * BLOCK_SIZE);
  await restart();
  flip(SnapshotId, 0);
  flip(id, 0);
  await scrub(0);
  assert.ok((await isIntact(id)) && (await isIntact(await site.newVolume({ SnapshotId }), before)));
});

test('a snapshot that is taken of a damaged block is backed up without the damage', async () => {
  const id = await backedUp();
  await write(id, 0, 2 * BLOCK_SIZE);
  await restart();
  flip(id, 0);
  snapshots.set(await site.snapshotOf(id), contentOf(id));
  await fullCapture();
  await waitFor('the repair, which the capture has requested', () => isIntact(id));
  await scrub(0);
  assert.ok(await isIntact(id));
});

test('a full capture finds damage, even if the host has lost the manifests', async () => {
  const id = await backedUp();
  rmSync(join(site.server().data, 'volume-captures'), { recursive: true });
  flip(id, 2);
  await fullCapture();
  await waitFor('the repair', () => isIntact(id));
});

test('a flipped bit in the sample of a stopped server does not count as an older file', async () => {
  const id = await backedUp();
  await site.server().stop();
  flip(id, BLOCKS - 1);
  await restart();
  await waitFor('the repair', () => isIntact(id));
  await scrub(0);
});

test('damage that a write has replaced, or that came after the write, stops no capture', async () => {
  const id = await backedUp();
  flip(id, 0);
  await write(id, 0, SECTOR);
  const SnapshotId = await site.snapshotOf(id);
  await write(id, BLOCK_SIZE + SECTOR, SECTOR);
  flip(SnapshotId, 1);
  await restart();
  await scrub(0);
  assert.ok(await isIntact(id));
});

test('copied damage raises the alert until the owner overwrites it', async () => {
  const id = await backedUp();
  flip(id, 1);
  await write(id, BLOCK_SIZE + SECTOR, SECTOR);
  await assert.rejects(fullCapture(), new RegExp(`${id} could not be read`));
  await waitFor('the alert', hasAlert);
  assert.match(await scrub(1), new RegExp(`bytes 524288 to 1048575 of ${id}: a later write`));
  assert.equal((await run('status', '--check')).code, 1);
  await write(id, BLOCK_SIZE, SECTOR);
  await scrub(0);
  assert.ok((await isIntact(id)) && !(await hasAlert()));
});

test('the operator can accept copied damage with the printed command', async () => {
  const id = await backedUp();
  flip(id, 1);
  await write(id, BLOCK_SIZE + SECTOR, SECTOR);
  await scrub(1);
  const [, printed = ''] = /lockholm (recover --accept-volume .*)/.exec((await run('recover')).output) ?? [];
  const accepted = await lockholm(printed.split(' '));
  assert.equal(accepted.code, 0, printed + accepted.stderr);
  using disk = await open(id);
  expected.set(id, await disk.read(0, BLOCKS * BLOCK_SIZE));
  await fullCapture();
  await scrub(0);
});

test('damage without a good copy is reported until the snapshot is deleted', async () => {
  const SnapshotId = await site.ebs.upload({ 0: randomBytes(16) });
  await fullCapture();
  const [path, start] = placeOf(SnapshotId, 0);
  const sha256 = hash('sha256', readFileSync(path).subarray(start, start + BLOCK_SIZE));
  flip(SnapshotId, 0);
  rmSync(join(site.path('repo'), copyName(blockPath(sha256))));
  assert.match(await scrub(1), new RegExp(`${SnapshotId}: the backup has no copy`));
  await site.ec2('DeleteSnapshot', { SnapshotId });
  await fullCapture();
  await scrub(0);
});

test('no capture replaces the good copy with copied damage, and a restore has no damage', async () => {
  const id = await backedUp();
  await write(id, 0, 2 * BLOCK_SIZE);
  await restart();
  const good = contentOf(id);
  // One block is in the differential capture, and one in its base.
  for (const index of [0, 4]) {
    flip(id, index);
    await write(id, index * BLOCK_SIZE + SECTOR, SECTOR);
  }
  await restart();
  await assert.rejects(fullCapture(), new RegExp(`${id} could not be read`));
  const output = await scrub(1);
  assert.match(output, /bytes 0 to .*bytes 2097152 to .*not backed up further.*backup restore/s);
  using disk = await open(id);
  assert.deepEqual(await disk.read(SECTOR, SECTOR), contentOf(id).subarray(SECTOR, 2 * SECTOR));
  expected.set(id, good);

  await site.saved();
  await site.lose();
  assert.deepEqual((await site.restore('data')).losses, []);
  await restart();
  await site.operator('PromoteServer', { UpToDate: true });
  for (const each of expected.keys()) assert.ok(await isIntact(await site.settled(each)), each);
  for (const [SnapshotId, content] of snapshots)
    assert.ok(await isIntact(await site.newVolume({ SnapshotId }), content), SnapshotId);
  await scrub(0);
});
